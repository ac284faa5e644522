package proxy

import (
	"net/http"
	"time"

	"go.uber.org/zap"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/http/h1"
)

// flowSchemaHeader is set by priority and fairness, which comes after authentication.
//
// Source: k8s.io/apiserver, pkg/server/filters/priority-and-fairness.go.
const flowSchemaHeader = "X-Kubernetes-Pf-Flowschema-Uid"

// refusesCredential reports whether a 401 is the API server's own, about the credential.
// Admission webhooks, aggregated APIs and services answer 401 for reasons of their own,
// some in the same words, and have looked at the request.
func refusesCredential(x *exchange, resp *http.Response) bool {
	switch beyond := x.target.ReachesBeyond(); {
	case len(resp.Header[flowSchemaHeader]) > 0, beyond && !unauthorizedStatus(peekBody(resp)):
		return false
	case !beyond && x.cluster.own(x.target):
		return true
	}
	// Nothing in the response tells: ask for what only the API server answers.
	u, header := x.at.Value(), x.out.request.Header.Clone()
	header[auditIDHeader] = []string{newAuditID()}
	check, err := x.mode.connections(x, u).Do(x.at.ctx, &h1.Request{
		Method: http.MethodGet, Target: u.Path + "/api", Host: u.URL.Host, Header: header, Echo: auditIDHeader,
	})
	if err != nil {
		return false // the client gets the 401, and nothing is sent twice
	}
	discard(check)
	return check.StatusCode == http.StatusUnauthorized
}

// renewLease gets another lease after the API server has refused the credential,
// if the request can be sent again: once for each request.
func (x *exchange) renewLease() bool {
	if x.tries.renewed || !x.upload.rewindable() {
		return false
	}
	x.tries.renewed = true
	lease, err := x.mode.credentials(x).Refused(x.r.Context(), x.lease)
	if err != nil {
		x.log("the API server refuses the credential and there is no newer one", zap.Error(err))
		return false
	}
	x.lease, x.out.scheme = lease, ""
	return true
}

// refusedCredential hides the API server's 401, which the client would take for
// one about its own credential.
func (s shared) refusedCredential(x *exchange) *failure {
	if s.Grant.Caller {
		return nil // it is about its own credential
	}
	if _, due := x.h.refusals.Due(s.Grant.Credential, time.Now()); due { // every request would write a line
		x.h.o.Log.Warn("the API server refuses a credential, and there is no newer one",
			zap.String("cluster", x.cluster.Name), zap.String("upstream", x.record.Upstream),
			zap.String("credential", s.Grant.Credential), zap.String("client", s.Client.Name))
	}
	return &failure{answer: answerRefusedCredential(lookUp(x.auditID)), cause: errRefusedCredential, refused: RefusedCredential}
}

// answerRefusedCredential hides the API server's own answer, which would pass for
// one about the client's credential.
func answerRefusedCredential(lookUp string) answer {
	return answer{
		code: http.StatusBadGateway, reason: metav1.StatusReasonInternalError, cause: "UpstreamCredential",
		message: "the API server refuses a credential of this listener" + lookUp,
	}
}
