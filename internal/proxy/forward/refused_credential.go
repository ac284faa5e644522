package forward

import (
	"net/http"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// flowSchemaHeader is set by the API server's priority and fairness filter, which runs after
// authentication. A response with this header therefore shows that the credential was accepted.
//
// Source: k8s.io/apiserver, pkg/server/filters/priority-and-fairness.go.
const flowSchemaHeader = "X-Kubernetes-Pf-Flowschema-Uid"

// refusesCredential reports whether a 401 comes from the API server itself and refuses the
// credential. Admission webhooks, aggregated APIs and services answer 401 for their own reasons,
// sometimes with the same body, and they have already seen the request.
func (x *exchange) refusesCredential(resp *http.Response) bool {
	switch beyond := x.Target.ReachesBeyond(); {
	case len(resp.Header[flowSchemaHeader]) > 0, beyond && !unauthorizedStatus(peekBody(resp)):
		return false
	case !beyond && !x.MayBeAggregated():
		return true
	}
	// The response does not show who sent it. Test the credential on /api, which only the API
	// server answers.
	u, header := x.at.Value(), x.out.request.Header.Clone()
	header[answer.AuditIDHeader] = []string{answer.NewAuditID()}
	check, err := x.Sender.Connections(u).Do(x.at.ctx, &h1.Request{
		Method: http.MethodGet, Target: u.Path + "/api", Host: u.URL.Host, Header: header, Echo: answer.AuditIDHeader,
	})
	if err != nil {
		return false // the client gets the 401, and nothing is sent twice
	}
	discard(check)
	return check.StatusCode == http.StatusUnauthorized
}

// renewLease gets a new lease after the API server has refused the credential, and reports whether
// it got one. It does so at most once for each request, and only if the body can be sent again.
func (x *exchange) renewLease() bool {
	if x.tries.renewed || !x.Body.rewindable() {
		return false
	}
	x.tries.renewed = true
	lease, err := x.Sender.Credentials().Refused(x.HTTP.Context(), x.Lease)
	if err != nil {
		x.Debug("the API server refuses the credential and there is no newer one", zap.Error(err))
		return false
	}
	x.Lease, x.out.scheme = lease, ""
	return true
}
