package forward

import (
	"errors"
	"net/http"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// Each API server authorizes, admits and finds custom resources from its own caches, which may lag.
// So under the sticky policy a client's requests go to its home, the upstream that it is bound
// to, until that upstream fails. This file has the rule for the exceptions, in which another
// upstream stands in for a home that is READY: only a success of the stand-in reaches the client.

// errStandInRefuses is why a read fails although another API server has answered it.
var errStandInRefuses = errors.New("the client's API server is unavailable for this request, and another one refuses it but may lag behind")

func sticky(x *exchange) bool { return x.Cluster.Pool.Config().Policy == balancer.PolicySticky }

// succeedsAlike reports whether every API server that allows the request gives the same answer.
// That holds for the latest state of built-in resources. A server that lags would drop a new
// field from a custom resource.
func succeedsAlike(x *exchange) bool {
	return x.Kind == balancer.QuorumRead && !x.LongRunning &&
		apigroups.Builtin(x.Target.Group) && x.Cluster.Groups.Own(x.Target.Group, x.Target.Version)
}

// mayStandIn reports whether another upstream may be asked after the present one, which stays
// READY, has answered with an error. A stream that goes on accepts nothing but a success anyway.
func mayStandIn(x *exchange) bool { return !sticky(x) || x.own() || succeedsAlike(x) }

// leaveHome notes that the next attempts are made in place of one at an upstream that stays READY.
func leaveHome(x *exchange, id string) {
	if x.tries.home == "" {
		x.tries.home = id
	}
}

// standInRefuses reports whether the present response is a client error that the client's home
// might not give.
func standInRefuses(x *exchange) bool {
	return x.tries.home != "" && x.tries.home != x.at.ID() && x.at.resp != nil && clientError(x.at.resp) && sticky(x) && !x.own()
}

// clientError reports whether a response refuses the request itself. The server may lack the
// resource, or not know the right or the credential yet.
func clientError(resp *http.Response) bool {
	return resp.StatusCode >= http.StatusBadRequest && !Transient(resp.StatusCode)
}

// failureStandIn takes the place of a stand-in's client error. Clients repeat a read after it.
func failureStandIn() *Failure {
	return &Failure{Answer: answer.NoUpstream(errStandInRefuses.Error()), Cause: errStandInRefuses}
}
