package forward

import (
	"net/http"
	"slices"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// This file is the retry loop's side of a 401. [refusals] owns what the cluster remembers of it.

// flowSchemaHeader is set by the API server's priority and fairness filter, which runs after
// authentication. A response with this header therefore shows that the credential was accepted.
//
// Source: k8s.io/apiserver, pkg/server/filters/priority-and-fairness.go.
const flowSchemaHeader = "X-Kubernetes-Pf-Flowschema-Uid"

// refusesCredential reports whether a 401 comes from the API server itself and refuses the
// credential. Admission webhooks, aggregated APIs and services respond 401 for their own reasons,
// sometimes with the same body, and they have already seen the request.
func (x *exchange) refusesCredential(resp *http.Response) bool {
	switch beyond := x.Target.ReachesBeyond(); {
	case len(resp.Header[flowSchemaHeader]) > 0, !x.isRead() && isDenial(resp),
		beyond && !unauthorizedStatus(peekBody(resp)):
		return false
	case !beyond && !x.MayBeAggregated():
		return true
	}
	// The response does not show who sent it. Test the credential on /api, which only the API
	// server serves.
	u := x.attempt.Value()
	check, err := x.Sender.Connections(u).Do(x.attempt.ctx, newGet(u, u.Path+"/api", x.out.request.Header))
	if err != nil {
		x.Debug("cannot tell whether a 401 is the API server's", zap.Error(err))
		return false // the client gets the 401, and nothing is sent twice
	}
	discard(check)
	return check.StatusCode == http.StatusUnauthorized
}

// renewLease gets a new lease after the API server has refused the credential, and reports whether
// it got one.
func (x *exchange) renewLease() bool {
	lease, err := x.Sender.Credentials().Refused(x.HTTP.Context(), x.Lease)
	if err != nil {
		x.Debug("the API server refuses the credential and there is no newer one", zap.Error(err))
		return false
	}
	x.setLease(lease)
	return true
}

// noteRefusal records what the current attempt's response shows about its credential.
func (x *exchange) noteRefusal() {
	status := x.attempt.resp.StatusCode
	othersRefusal := status == http.StatusUnauthorized && x.attempt.outcome != outcomeUnauthorized // such as a webhook's
	if x.out.injected && !x.shared.joined && !othersRefusal {
		x.Cluster.refusals.note(x.Sender.Credentials(), x.Lease, x.attempt.sent, status)
	}
}

// expectsRefusal reports whether an upstream is known to refuse the request's credential.
func (x *exchange) expectsRefusal(u *upstream.Upstream) bool {
	if refusing := x.retry.avoid.ids(refusesCredential); refusing != nil {
		return slices.Contains(refusing, u.ID)
	}
	return x.Cluster.refusals.expected(x.Sender.Credentials(), x.Lease)
}

// retryRefused chooses a server that accepts the credential that the current attempt's server has refused. A
// request of any method may go there, because it was not processed.
func (x *exchange) retryRefused() (next choice, more bool) {
	s := &x.retry
	from := x.attempt.ID()
	if x.attempt.outcome != outcomeUnauthorized || !x.Body.rewindable() {
		return choice{}, false
	}
	s.avoid.add(wasTried, from)
	if configured(x.Sender.Credentials()) == nil {
		return x.retryKubeconfigsCredential(from)
	}
	if next = x.Cluster.pickAccepting(x.HTTP.Context(), x.Sender.Credentials(), from, s.balancerRequest(byBalancer)); next.ok {
		x.discardForRetry(outcomeUnauthorized.label)
		if accepting, _ := x.Cluster.Dispute(configured(x.Sender.Credentials())); slices.Contains(accepting, next.ID()) {
			s.moveWithCredential(from, next.ID())
		}
	}
	return next, next.ok
}

// retryKubeconfigsCredential chooses another API server after one has refused the kubeconfig's credential. The
// health checks use the same credential, so they soon tell which servers accept it. Until then, the client may be
// at the one that does not.
func (x *exchange) retryKubeconfigsCredential(from string) (next choice, more bool) {
	c := x.Cluster
	if x.Sender.Credentials() != c.Credentials {
		return choice{}, false
	}
	pick := func() (done bool) {
		// Another host may not have heard of a revocation yet. The first probes may only just have found hosts.
		if c.Hosts.Any() || c.Upstreams.HasHosts() {
			return true
		}
		r := x.retry.balancerRequest(byBalancer)
		r.AnyVersion = true // the version of a server that refuses the credential may be unknown
		for _, id := range c.alternatives(from, r) {
			if c.Upstreams.RefusesOwnCredential(id) {
				r.Tried = append(slices.Clip(r.Tried), id)
			}
		}
		next = c.pickAlternative(from, r)
		return next.ok
	}
	c.Probes.AwaitFirstProbes(x.HTTP.Context(), x.attempt.latency, pick)
	if next.ok {
		x.discardForRetry(outcomeUnauthorized.label)
	}
	return next, next.ok
}

// moveWithCredential moves the client from a server that refuses its credential.
func (r *Request) moveWithCredential(from, to string) {
	if r.sticky() && !r.responseBegun && r.Cluster.Steering.AllowMove(r.Account.Key) {
		refusal := steering.ServerError{
			Code: http.StatusUnauthorized, Message: "the server refuses a credential that another accepts",
		}
		r.move(steering.Failure{Upstream: from, Err: refusal}, to)
	}
}
