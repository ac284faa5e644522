package forward

import (
	"net/http"

	"go.uber.org/zap"
)

// flowSchemaHeader is set by the API server's priority and fairness filter, which runs after
// authentication. A response with this header therefore shows that the credential was accepted.
//
// Source: k8s.io/apiserver, pkg/server/filters/priority-and-fairness.go.
const flowSchemaHeader = "X-Kubernetes-Pf-Flowschema-Uid"

// denials show that a 401 comes from an admission webhook or policy, also without that filter.
//
// Source: k8s.io/apiserver, pkg/admission/plugin/{webhook/errors,policy/validating}.
var denials = []string{`" denied the request`, "' denied request"}

// refusesCredential reports whether a 401 comes from the API server itself and refuses the
// credential. Admission webhooks, aggregated APIs and services respond 401 for their own reasons,
// sometimes with the same body, and they have already seen the request.
func (x *exchange) refusesCredential(resp *http.Response) bool {
	switch beyond := x.Target.ReachesBeyond(); {
	case len(resp.Header[flowSchemaHeader]) > 0, !x.isRead() && containsAny(peekBody(resp), denials),
		beyond && !unauthorizedStatus(peekBody(resp)):
		return false
	case !beyond && !x.MayBeAggregated():
		return true
	}
	// The response does not show who sent it. Test the credential on /api, which only the API
	// server serves.
	u := x.at.Value()
	check, err := x.Sender.Connections(u).Do(x.at.ctx, newGet(u, u.Path+"/api", x.out.request.Header))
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
	x.Lease, x.out.scheme = lease, ""
	return true
}
