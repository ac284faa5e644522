package observe

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// longWait is how long a client must wait without a response before its disconnect counts as a cluster failure.
const longWait = 5 * time.Second

// outcomeOf classifies a request that was admitted.
func outcomeOf(req *accesscontrol.Request) admin.RequestOutcome {
	refused := forward.RefusedNot
	if req.Caller != nil { // on a single listener, the credential is the client's own
		refused = req.Result.Failure.Refused
	}
	switch code := req.Result.Code; {
	case refused == forward.RefusedPolicy:
		return admin.RequestRefused
	case refused != forward.RefusedNot, req.Result.HostFailed && code == http.StatusForbidden:
		return admin.RequestKuberelayFailed
	case req.Result.HostFailed:
		return admin.RequestClusterFailed
	case req.Target.Subresource == "proxy" && req.Result.Err() == nil: // the status is a pod's or a service's
		return admin.RequestServed
	case req.Target.Subresource == "eviction" && code == http.StatusTooManyRequests: // a disruption budget
		return admin.RequestServed
	case req.Result.IsolatedError && req.Target.Verb == "patch" && code == http.StatusInternalServerError: // an invalid apply
		return admin.RequestIsolatedError
	case req.Result.IsolatedError:
		return admin.RequestAggregatedAPIError
	case code >= http.StatusInternalServerError, code == http.StatusTooManyRequests, code == 0 && req.Duration >= longWait:
		return admin.RequestClusterFailed
	case code == 0, code == http.StatusBadRequest, code == http.StatusUnauthorized, code == http.StatusForbidden:
		return admin.RequestRefused
	}
	return admin.RequestServed
}

// outcomeOfDenial classifies a request that was not admitted.
func outcomeOfDenial(d accesscontrol.Denial) admin.RequestOutcome {
	if d.Code >= http.StatusInternalServerError && d.Reason != admin.DeniedMalformed {
		return admin.RequestKuberelayFailed
	}
	return admin.RequestRefused
}
