package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/kube/writecheck"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// checkWrite refuses a write for which the API server would ask more of a role than the policy
// allows. As at the gates, the first of the client's rights that allows the write is used.
func (s shared) checkWrite(x *exchange) *failure {
	if x.r.Method == http.MethodGet {
		return nil
	}
	refused := s.checkWith(x)
	if refused == nil || refused.refused != RefusedPolicy {
		return refused
	}
	for _, other := range s.others() {
		if next, f := s.with(x, other); f == nil && other.Policy.Decide(&s.Request).Allowed && next.checkWith(x) == nil {
			return s.turn(x, other)
		}
	}
	return refused
}

// checkWith checks a write against the caller's policy, and puts the checked body in the place of
// the client's.
func (s shared) checkWith(x *exchange) *failure {
	w := writecheck.Write{
		Policy: s.Grant.Policy, Info: s.Request.Info, Method: x.r.Method, Path: x.escaped, Query: x.r.URL.RawQuery,
		ContentType: firstValue(x.r.Header, "Content-Type"),
	}
	if !w.Needed() {
		return nil
	}
	w.Aggregated = x.cluster.Groups.Aggregated(x.target.Group, x.target.Version)
	if f := readWhole(x); f != nil {
		return f
	}
	body, err := w.Check(x.out.request.Payload, s.ask(x))
	refusal, refused := errors.AsType[*writecheck.Refusal](err)
	switch ended := flight.Ended(x.r.Context()); {
	case err == nil:
		x.out.request.Payload = body
		return nil
	case ended != nil:
		return failureEnded(ended)
	case !refused:
		return &failure{answer: answerNoUpstream("the policy needs a dry run of the request, which has failed" + lookUp(x.auditID)), cause: err}
	case refusal.Status == nil && refusal.Code == http.StatusForbidden:
		return &failure{answer: answerForbidden("Policy", "policy "+s.Grant.PolicyName+": "+refusal.Message), refused: RefusedPolicy}
	}
	a := answer{code: refusal.Code, reason: metav1.StatusReasonBadRequest, cause: "BadRequest", message: refusal.Message}
	switch {
	case refusal.Code == http.StatusUnauthorized && !s.Grant.Caller:
		return s.refusedCredential(x)
	case refusal.Status != nil:
		a.reason, a.cause, a.document = metav1.StatusReasonUnknown, "DryRun", refusal.Status
		if a.code == http.StatusTooManyRequests {
			a.retryAfter = 1
		}
	case refusal.Code == http.StatusUnsupportedMediaType:
		a.reason = metav1.StatusReasonUnsupportedMediaType
	}
	return &failure{answer: a}
}

// readWhole reads the rest of a body that would else be streamed.
func readWhole(x *exchange) *failure {
	if x.upload.body == nil {
		return nil
	}
	tooLarge := &failure{answer: answer{
		code: http.StatusRequestEntityTooLarge, reason: metav1.StatusReasonRequestEntityTooLarge,
		cause: "BadRequest", message: "the policy has to check the request's body, which exceeds 3 MiB, the limit of API servers",
	}}
	if x.r.ContentLength > writecheck.MaxBody {
		return tooLarge
	}
	payload, f := readInTime(x, func() ([]byte, error) {
		return io.ReadAll(io.LimitReader(x.upload.body.Reader(), writecheck.MaxBody+1))
	})
	switch {
	case f != nil:
		return f
	case len(payload) > writecheck.MaxBody:
		return tooLarge
	}
	x.upload.body, x.out.request.Payload = nil, payload
	return nil
}

// askTime is how long the cluster may take for a request on a client's behalf: a little more than
// the 34 s that the API server allows a write.
const askTime = 40 * time.Second

// ask returns a function that sends further requests as the caller, with the header fields of
// the exchange's request.
func (s shared) ask(x *exchange) writecheck.Ask {
	return func(method, target string, body []byte) (int, []byte, error) {
		ctx, cancel := context.WithTimeout(x.r.Context(), askTime)
		defer cancel()
		answer, err := x.cluster.callWith(ctx, s.credentials(x), call{
			method: method, path: target, body: body,
			header: func(h http.Header, with *auth.Lease, scheme string) {
				header.RebuildShared(h, x.r.Header, with.Header(), header.SharedOptions{
					As: s.As, PeerIP: peerIP(x.r), DefaultUserAgent: x.cluster.UserAgent, SchemeHTTP: scheme == "http",
				})
				askInJSON(h)
			},
		})
		return answer.Status, answer.Body, err
	}
}
