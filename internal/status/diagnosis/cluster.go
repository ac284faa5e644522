package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// cluster adds the problems of a cluster and its upstreams.
func (r *report) cluster(c admin.ClusterStatus) {
	remedy := r.outageRemedy(c)
	if !c.Ready {
		r.fail(Error, "served", remedy, "cluster %s is not ready: %s", c.Name, c.Reason)
		r.setSubject(c.Name)
		return
	}
	if state := lastResortState(c); state != "" {
		r.add(Error, "upstreams", remedy, "cluster %s has only %s %ss left", c.Name, state, hosts.UpstreamNoun(c.ViaHosts))
	}
	if c.Failing || c.LatestRequests == requestsFailed {
		r.add(Error, "requests", "read the error that a client gets, and see docs/runbooks.md#kuberelayerrorratiohigh",
			"requests for cluster %s failed or were throttled within the last two minutes", c.Name)
	}
	for _, u := range c.Upstreams {
		r.upstream(c, u)
	}
	if isLost(c) && c.Outage == "" {
		r.add(Warning, "failover", r.lossRemedy(c), "cluster %s has lost failover, so the next failure is an outage", c.Name)
		r.setSubject(c.Name)
	}
}

func isLost(c admin.ClusterStatus) bool { return c.FailoverLost != nil && *c.FailoverLost }

func breakerIsOpen(u admin.UpstreamStatus) bool {
	return u.Breaker == "open" || u.Breaker == "half-open"
}

// lossRemedy is the remedy for a cluster that has lost failover.
func (r *report) lossRemedy(c admin.ClusterStatus) string {
	var causes []cause.Cause
	for _, u := range c.Upstreams {
		switch why := causeOf(u); {
		case !why.Serves():
			causes = append(causes, why.Among(causesOf(c)))
		case breakerIsOpen(u):
			causes = append(causes, cause.FailsRequests)
		}
	}
	return r.remedy(cause.OfLoss(causes), c)
}

func causesOf(c admin.ClusterStatus) (causes []cause.Cause) {
	for _, u := range c.Upstreams {
		causes = append(causes, causeOf(u))
	}
	return causes
}

// mainCause returns the cause that best explains why no upstream of a cluster serves.
func mainCause(c admin.ClusterStatus) cause.Cause {
	return cmp.Or(cause.Main(causesOf(c)), unrecognized)
}

// outageRemedy is the remedy for a cluster in which no upstream serves.
func (r *report) outageRemedy(c admin.ClusterStatus) string {
	main := mainCause(c)
	remedy := r.remedy(main, c)
	silent := slices.IndexFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return causeOf(u).Unanswered() && causeOf(u) != cause.Private })
	if silent >= 0 && !main.Unanswered() {
		u := c.Upstreams[silent]
		remedy += "; for " + u.ID + ": " + r.remedy(causeOf(u), c)
	}
	return remedy
}

// unrecognized stands in for a missing cause. It is not in the table, so it gets a general remedy.
const unrecognized = "unrecognized"

func causeOf(u admin.UpstreamStatus) cause.Cause {
	if u.Cause == "" && u.State != admin.StateReady {
		return unrecognized
	}
	return cause.Cause(u.Cause)
}

// mayServe gives a SUSPECT upstream the benefit of the doubt: it has failed at most once.
func mayServe(u admin.UpstreamStatus) bool {
	return u.State == admin.StateReady || u.State == admin.StateSuspect || (u.State != admin.StateDown && causeOf(u).Serves())
}

// lastResortState returns the state of the upstreams that get a cluster's requests although they cannot serve them.
// It returns "" if some upstream may serve.
func lastResortState(c admin.ClusterStatus) string {
	switch {
	case slices.ContainsFunc(c.Upstreams, mayServe):
		return ""
	case hasState(c, admin.StateDegraded):
		return admin.StateDegraded
	case hasState(c, admin.StateMisconfigured):
		return admin.StateMisconfigured
	}
	return ""
}

func hasState(c admin.ClusterStatus, state string) bool {
	return slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return u.State == state })
}

// upstream adds the problem of an upstream, if it has one.
func (r *report) upstream(c admin.ClusterStatus, u admin.UpstreamStatus) {
	why := causeOf(u).Among(causesOf(c))
	var facts []string
	severity := Notice
	remedy := r.remedy(cause.FailsRequests, c)
	switch {
	case why == cause.Private:
		return
	case why == cause.AwaitsPrimary, why == cause.PrimaryNoGrant:
		severity = Warning
		remedy = r.remedy(why, c)
		facts = []string{"is " + u.Reason}
	case u.State != admin.StateReady:
		severity = Warning
		remedy = r.remedy(why, c)
		facts = []string{strings.TrimSuffix("is "+u.State+": "+u.Reason, ": ")}
	case u.Failing != nil:
		facts = []string{fmt.Sprintf("returned %d for %s, which another server served", u.Failing.Code, u.Failing.Kind)}
	}
	if breakerIsOpen(u) && u.State != admin.StateDown {
		if isLost(c) {
			severity = Warning
		}
		if facts == nil {
			facts = []string{"passes its health checks"}
		}
		facts = append(facts, "its circuit breaker is "+u.Breaker+" because "+u.BreakerCause)
	}
	if u.State == admin.StateReady && !u.Draining && (facts != nil || c.Failing) && onlyOlderBeside(c, u) {
		facts = append(facts, "keeps all writes, because the other servers run an older version")
		remedy = "if they fail only there, drain it; the older version drops fields that it does not know"
	}
	if facts == nil && u.Draining {
		remedy = "after its maintenance, undrain it"
		facts = []string{"is drained"}
	}
	if facts != nil {
		r.add(severity, "upstreams", remedy, "%s %s of cluster %s %s",
			hosts.UpstreamNoun(c.ViaHosts), u.ID, c.Name, strings.Join(facts, "; "))
	}
}

// onlyOlderBeside reports whether a server has the version in use, and the other READY ones have older versions.
func onlyOlderBeside(c admin.ClusterStatus, u admin.UpstreamStatus) (older bool) {
	own, err := version.ParseGeneric(u.APIVersion)
	for _, other := range c.Upstreams {
		if other.ID != u.ID && other.State == admin.StateReady && err == nil && u.APIVersion == c.APIVersion {
			order, _ := own.Compare(other.APIVersion) // 0 for an unknown version
			if older = order > 0; !older {
				break
			}
		}
	}
	return older
}

// plainHTTP adds a cluster to which a shared listener can send no credential.
func (r *report) plainHTTP(s admin.Status, c admin.ClusterStatus) {
	shared := slices.ContainsFunc(s.Listeners, func(l admin.ListenerStatus) bool { return l.Mode == "shared" && l.Cluster == c.Name })
	encrypted := slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return !strings.HasPrefix(u.URL, "http://") })
	if s.Config != nil && shared && len(c.Upstreams) > 0 && !encrypted {
		r.add(Notice, "credentials", "use an https URL",
			"cluster %s is reached over plain HTTP, so clients with a credential get 503", c.Name)
	}
}
