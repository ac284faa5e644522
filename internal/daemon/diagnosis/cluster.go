package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// cluster adds the problems of a cluster and its API servers.
func (r *report) cluster(c admin.ClusterStatus) {
	has := func(state string) bool {
		return slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return u.State == state })
	}
	upstreams := hosts.UpstreamNoun(c.ViaHosts) + "s"
	if !c.Ready {
		remedy := "check its " + upstreams + ", and the network between them and this host"
		if has("MISCONFIGURED") { // such a server responds, so the network to it works
			remedy = "check the kubeconfig's server and CA, and the " + upstreams + "' certificates"
			if slices.ContainsFunc(c.Upstreams, refusesProbeCredential) {
				remedy = renewKubeconfig
			}
			if has("DOWN") {
				remedy += "; for those that are DOWN, check the server and the network"
			}
		}
		r.fail(Error, "served", remedy, "cluster %s is not ready: %s", c.Name, c.Reason)
		r.setSubject(c.Name)
		return
	}
	if has("DEGRADED") && !has("READY") && !has("SUSPECT") {
		r.add(Error, "upstreams", degradedRemedy(c), "cluster %s has only DEGRADED %s left", c.Name, upstreams)
	}
	if c.Failing {
		r.add(Error, "requests", "read the error that a client gets, and see docs/runbooks.md#kuberelayerrorratiohigh",
			"requests for cluster %s failed or were throttled within the last two minutes", c.Name)
	}
	for _, u := range c.Upstreams {
		r.upstream(c, u)
	}
}

// upstream adds the problem of an API server, if it has one.
func (r *report) upstream(c admin.ClusterStatus, u admin.UpstreamStatus) {
	var facts []string
	severity := Notice
	remedy := compareWithOthers
	switch {
	case awaitsPrimary(u.Reason):
		severity = Warning
		remedy = notReadyRemedy(c, u)
		facts = []string{"is " + u.Reason}
	case u.State != "READY":
		severity = Warning
		remedy = notReadyRemedy(c, u)
		facts = []string{strings.TrimSuffix("is "+u.State+": "+u.Reason, ": ")}
	case u.Failing != nil:
		facts = []string{fmt.Sprintf("returned %d for %s, which another server served", u.Failing.Code, u.Failing.Kind)}
	}
	if (u.Breaker == "open" || u.Breaker == "half-open") && u.State != "DOWN" {
		if facts == nil {
			facts = []string{"passes its health checks"}
		}
		// A daemon of v0.8.0 or earlier gives no cause.
		facts = append(facts, "its circuit breaker is "+u.Breaker+" because "+cmp.Or(u.BreakerCause, "it failed requests"))
	}
	if u.State == "READY" && !u.Draining && (facts != nil || c.Failing) && onlyOlderBeside(c, u) {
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

// lacksCredential reports whether an upstream is a host whose credential for this proxy does not work.
func lacksCredential(u admin.UpstreamStatus) bool {
	return u.Reason == hosts.NoCredential.Describe() || u.Reason == hosts.RefusedCredential.Describe()
}

// awaitsPrimary reports whether a server is unused only because of the kubeconfig's server. The status has only the
// text of the error, to which package health may append a remark.
func awaitsPrimary(reason string) bool {
	return strings.HasPrefix(reason, verify.ErrAwaitingPrimary.Error()) ||
		strings.HasPrefix(reason, verify.ErrPrimaryHasNoGrant.Error())
}

// onlyOlderBeside reports whether a server has the version in use, and the other READY ones have older versions.
func onlyOlderBeside(c admin.ClusterStatus, u admin.UpstreamStatus) (older bool) {
	own, err := version.ParseGeneric(u.APIVersion)
	for _, other := range c.Upstreams {
		if other.ID != u.ID && other.State == "READY" && err == nil && u.APIVersion == c.APIVersion {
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
