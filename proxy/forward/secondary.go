package forward

import (
	"cmp"
	"errors"
	"net/http"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
)

// Each API server authorizes requests, admits writes and finds custom resources from its own
// caches, which may lag. So under the sticky policy, a client's requests go to the upstream that
// the client is bound to, called its primary, until that upstream fails.
//
// For a hedge, the retry of a read, or a shared watch, a secondary upstream may be used although the
// primary is READY. The secondary may lag, so its 4xx responses never reach the client. The
// exception is a request that is steered, because the primary fails its kind: see steering.go.

// errRejectedBySecondary is the cause of the 503 that replaces a secondary's 4xx.
var errRejectedBySecondary = errors.New(
	"the client's server is unavailable for this request, and another one refuses it but may lag behind")

func (r *Request) sticky() bool { return r.Cluster.Pool.Config().Policy == balancer.PolicySticky }

// isConsistentRead reports whether every API server that allows the request gives the same response.
// That holds for reads of the latest state of built-in resources. It does not hold for custom
// resources, from which a lagging server would drop a new field.
func (r *Request) isConsistentRead() bool {
	return r.Kind == balancer.QuorumRead && !r.LongRunning && r.isBuiltin()
}

// isBuiltin reports whether the request is for a resource that is compiled into the API server.
func (r *Request) isBuiltin() bool {
	return r.Target.IsResource && apigroups.Builtin(r.Target.Group) && r.Cluster.Groups.Own(r.Target.Group, r.Target.Version)
}

// setPrimary records that further attempts are made in place of the upstream id, which stays READY.
func (h *retryHistory) setPrimary(id string) { h.primary = cmp.Or(h.primary, id) }

// rejectedBySecondary reports whether the response is a secondary's 4xx, which the primary might not give.
func (s *retryState) rejectedBySecondary(a *attempt) bool {
	isSecondary := s.primary != "" && s.primary != a.ID()
	return isSecondary && a.resp != nil && clientError(a.resp) && s.sticky() && !s.resuming()
}

// clientError reports whether a response refuses the request itself. The reason may be that the
// server lacks the resource, or does not know the client's role or credential yet.
func clientError(resp *http.Response) bool {
	return resp.StatusCode >= http.StatusBadRequest && !Transient(resp.StatusCode)
}
