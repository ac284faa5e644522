package forward

import (
	"errors"
	"net/http"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// Each API server authorizes requests, admits writes and finds custom resources from its own
// caches, which may lag. So under the sticky policy, a client's requests go to the upstream that
// the client is bound to, called its home, until that upstream fails.
//
// In a few cases another upstream, the stand-in, answers for a home that is READY. This file has
// the rule for those cases: only a successful response of the stand-in reaches the client.

// errStandInRefuses is why a read fails although another API server has answered it.
var errStandInRefuses = errors.New("the client's API server is unavailable for this request, and another one refuses it but may lag behind")

func (r *Request) sticky() bool { return r.Cluster.Pool.Config().Policy == balancer.PolicySticky }

// succeedsAlike reports whether every API server that allows the request gives the same response.
// That holds for reads of the latest state of built-in resources. It does not hold for custom
// resources, from which a lagging server would drop a new field.
func (r *Request) succeedsAlike() bool {
	return r.Kind == balancer.QuorumRead && !r.LongRunning &&
		apigroups.Builtin(r.Target.Group) && r.Cluster.Groups.Own(r.Target.Group, r.Target.Version)
}

// mayStandIn reports whether another upstream may be tried after the current one has answered with
// an error but stays READY. A resumed stream may always do so, because it accepts only a successful
// response anyway.
func (t *tries) mayStandIn() bool { return !t.sticky() || t.resuming() || t.succeedsAlike() }

// noteStandIn records that the next attempts stand in for an upstream that stays READY.
func (t *tries) noteStandIn(id string) {
	if t.home == "" {
		t.home = id
	}
}

// standInRefuses reports whether the current response is a stand-in's client error, which the
// client's home might not give.
func (t *tries) standInRefuses(at *attempt) bool {
	return t.home != "" && t.home != at.ID() && at.resp != nil && clientError(at.resp) && t.sticky() && !t.resuming()
}

// clientError reports whether a response refuses the request itself. The reason may be that the
// server lacks the resource, or does not know the client's role or credential yet.
func clientError(resp *http.Response) bool {
	return resp.StatusCode >= http.StatusBadRequest && !Transient(resp.StatusCode)
}

// failureStandIn returns the failure that replaces a stand-in's client error. It is a 503, after
// which clients repeat a read.
func failureStandIn() *Failure {
	return &Failure{Answer: answer.NoUpstream(errStandInRefuses.Error()), Cause: errStandInRefuses}
}
