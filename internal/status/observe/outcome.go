package observe

import (
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// longWait is how long a client must wait without a response before its disconnect counts as a cluster failure.
const longWait = 5 * time.Second

// outcomeOf classifies a request that was admitted.
func outcomeOf(rec *proxy.Record) admin.RequestOutcome {
	switch code := rec.Code; {
	case rec.Refused == forward.RefusedPolicy:
		return admin.RequestRefused
	case rec.Refused != forward.RefusedNot, rec.HostFailed && code == http.StatusForbidden:
		return admin.RequestKuberelayFailed
	case rec.HostFailed:
		return admin.RequestClusterFailed
	case rec.Target.Subresource == "proxy" && rec.Err == nil: // the status is a pod's or a service's
		return admin.RequestServed
	case rec.Target.Subresource == "eviction" && code == http.StatusTooManyRequests: // a disruption budget
		return admin.RequestServed
	case rec.IsolatedError && rec.Target.Verb == "patch" && code == http.StatusInternalServerError: // an invalid apply
		return admin.RequestIsolatedError
	case rec.IsolatedError:
		return admin.RequestAggregatedAPIError
	case code >= http.StatusInternalServerError, code == http.StatusTooManyRequests, code == 0 && rec.Duration >= longWait:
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
