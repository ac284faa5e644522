package proxy

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// answer is a response that kuberelay itself gives: a Kubernetes Status with
// the matching code. retryAfter is set only for requests that were provably not
// processed: client-go repeats any verb, POST included, after a 5xx with Retry-After.
type answer struct {
	code       int
	reason     metav1.StatusReason
	message    string
	cause      metav1.CauseType // what refused, in details.causes
	retryAfter int              // seconds; 0: no header
	document   []byte           // JSON in the place of the Status; nil: none
}

// write sends the answer, with the header fields that w already has.
func (a answer) write(w http.ResponseWriter, auditID string) {
	status := metav1.Status{
		TypeMeta: metav1.TypeMeta{Kind: "Status", APIVersion: "v1"},
		Status:   metav1.StatusFailure,
		Message:  a.message,
		Reason:   a.reason,
		Code:     int32(a.code),
		Details: &metav1.StatusDetails{
			Causes:            []metav1.StatusCause{{Type: a.cause, Message: a.message}},
			RetryAfterSeconds: int32(a.retryAfter),
		},
	}
	body, err := json.Marshal(status)
	if err != nil { // a struct of strings and ints always marshals
		body = []byte(`{"kind":"Status","apiVersion":"v1","status":"Failure"}`)
	}
	if a.document != nil {
		body = a.document
	}
	body = append(body, '\n')
	h := w.Header()
	h.Set("Content-Type", "application/json")
	h.Set("Cache-Control", "no-cache, private")
	h.Set("Content-Length", strconv.Itoa(len(body)))
	h.Set(auditIDHeader, auditID)
	if a.retryAfter > 0 {
		h.Set("Retry-After", strconv.Itoa(a.retryAfter))
	}
	w.WriteHeader(a.code)
	w.Write(body) // on error the client has left
}

// failure is an answer that kuberelay gives in an upstream's place.
type failure struct {
	answer  answer  // zero: the client has left, and gets none
	cause   error   // for the operator; nil: the answer says it
	refused Refused // if the request was not sent
}

// failureEnded is for a request that kuberelay has ended.
func failureEnded(e *flight.EndedError) *failure { return &failure{answer: answerEnded(e), cause: e} }

// fail answers in the upstream's place.
func (x *exchange) fail(f failure) {
	if f.answer.code == 0 {
		x.result.failure = f
		x.upload.hangUp()
		return
	}
	x.result.failure.cause, x.result.failure.refused = f.cause, f.refused
	if !x.clientLeft() {
		x.result.code, x.result.failure.answer = f.answer.code, f.answer
	} // else, without an answer, the server would send 200
	f.answer.write(x.w, x.auditID)
}

// unanswered fails a request whose last attempt has brought no response that the
// client may get. It returns nil if there is one.
func (x *exchange) unanswered() *failure {
	v, err := x.at.verdict, x.at.err
	var refused *failure
	if v == verdictUnauthorized {
		refused = x.mode.refusedCredential(x)
	}
	if err == nil && refused == nil {
		return nil
	}
	x.at.discard(x.mode.outcome(x.at.Value(), v))
	ended := flight.Ended(x.r.Context())
	switch {
	case refused != nil:
		return refused
	case v == verdictCancelled && ended != nil:
		if !x.safe() && !unsent(err) { // a 401 or 403 would say that nothing has happened
			return &failure{answer: answerBadGateway(ended.Error()), cause: ended}
		}
		return failureEnded(ended)
	case v == verdictCancelled && x.r.Context().Err() != nil:
		return &failure{cause: err} // the client left
	case v == verdictCancelled:
		return &failure{answer: answerBadGateway(context.Cause(x.at.ctx).Error()), cause: err}
	case v == verdictBadRequest:
		return &failure{answer: answerBadRequest(badRequest(err)), cause: err}
	case v.resend == resendAny && !x.tries.uncertain:
		return &failure{answer: answerNoUpstream(err.Error()), cause: err}
	case v == verdictTimeout, v == verdictAbandoned:
		return &failure{answer: answerTimeout(err.Error()), cause: err}
	}
	return &failure{answer: answerBadGateway(err.Error()), cause: err}
}

// badRequest says what is wrong with the request, without the upstream's name.
func badRequest(err error) string {
	if sent, ok := errors.AsType[*h1.Error](err); ok {
		err = sent.Err
	}
	return err.Error()
}

// giveUp answers a request that found no upstream in time. lost is why the last
// attempt has brought no response; nil: it has, or there was none.
func (x *exchange) giveUp(lost error) *failure {
	if ended := flight.Ended(x.r.Context()); ended != nil {
		return failureEnded(ended)
	}
	if lost == nil {
		lost = errNoUpstream
	}
	if x.tries.uncertain {
		return &failure{answer: answerBadGateway(lost.Error()), cause: lost}
	}
	why, _, retry := x.cluster.outlook()
	if why == "" {
		why = lost.Error()
	}
	a := answerNoUpstream(why)
	if !retry {
		a.retryAfter = 0 // the same request would meet the same
	}
	return &failure{answer: a, cause: lost}
}

var errNoUpstream = errors.New("all are down")

// AnswerFull refuses a request because all connections that a listener may have are
// in use.
func AnswerFull(w http.ResponseWriter, limit int) {
	answer{
		code: http.StatusServiceUnavailable, reason: metav1.StatusReasonServiceUnavailable, retryAfter: 1,
		cause: "Connections", message: fmt.Sprintf("all %d connections of this listener are in use", limit),
	}.write(w, newAuditID())
}

// The answers, named after what happened.
func answerNoUpstream(detail string) answer {
	return answer{
		code: http.StatusServiceUnavailable, reason: metav1.StatusReasonServiceUnavailable, retryAfter: 1,
		cause: "NoUpstream", message: "no API server of the cluster can be used: " + detail,
	}
}

func answerCredential(message string) answer {
	return answer{
		code: http.StatusServiceUnavailable, reason: metav1.StatusReasonServiceUnavailable, retryAfter: 1,
		cause: "Credential", message: message,
	}
}

func answerBadGateway(detail string) answer {
	return answer{
		code: http.StatusBadGateway, reason: metav1.StatusReasonInternalError,
		cause: "UpstreamLost", message: "the API server's answer was lost and the request may have been processed: " + detail,
	}
}

func answerTimeout(detail string) answer {
	return answer{
		code: http.StatusGatewayTimeout, reason: metav1.StatusReasonTimeout,
		cause: "UpstreamTimeout", message: "the API server did not answer in time and the request may have been processed: " + detail,
	}
}

func answerBadRequest(detail string) answer {
	return answer{code: http.StatusBadRequest, reason: metav1.StatusReasonBadRequest, cause: "BadRequest", message: detail}
}

func answerForbidden(cause metav1.CauseType, detail string) answer {
	return answer{code: http.StatusForbidden, reason: metav1.StatusReasonForbidden, cause: cause, message: detail}
}

// answerForm refuses a request to a proxy itself (CONNECT, TRACE), to the server as
// a whole (*), or without a path. It adds to h, the answer's header.
func answerForm(h http.Header, r *http.Request) answer {
	switch {
	case r.Method == http.MethodConnect, r.Method == http.MethodTrace:
		h.Set("Allow", "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")
		return answer{
			code: http.StatusMethodNotAllowed, reason: metav1.StatusReasonMethodNotAllowed, cause: "Method",
			message: "the method " + r.Method + " is not proxied",
		}
	case r.URL.Path == "":
		return answerBadRequest("the request-target has no path: paths of the API server begin with /")
	}
	return answerBadRequest("the request-target * stands for the server as a whole, which is not proxied: request a path")
}

var errRevoked = errors.New("an operator has revoked the client, or the credential that it presents")

// answerUnauthenticated is a 401 without a challenge: a browser's password dialogue
// has nothing that kuberelay accepts.
func answerUnauthenticated(err error) answer {
	a := answer{
		code: http.StatusUnauthorized, reason: metav1.StatusReasonUnauthorized,
		cause: "Identity", message: err.Error(),
	}
	if refusal, ok := errors.AsType[*identify.Refusal](err); ok {
		a.cause = metav1.CauseType(refusal.Reason)
	}
	return a
}

// answerLimit is the answer with which the API server's priority and fairness refuses
// too many requests (KEP-1040).
func answerLimit(err error) answer {
	a := answer{
		code: http.StatusTooManyRequests, reason: metav1.StatusReasonTooManyRequests,
		cause: "Limit", message: err.Error(), retryAfter: 1,
	}
	if exceeded, ok := errors.AsType[*limit.Exceeded](err); ok {
		a.cause, a.retryAfter = metav1.CauseType(exceeded.Limit), exceeded.RetryAfter
	}
	return a
}

// answerEnded is for a request that kuberelay ended before its answer had begun, and
// that was not sent or has changed nothing.
func answerEnded(e *flight.EndedError) answer {
	a := answerForbidden(metav1.CauseType(e.Reason), e.Error())
	switch e.Reason {
	case flight.CloseExpired, flight.CloseRevoked, flight.CloseRemoved:
		a.code, a.reason = http.StatusUnauthorized, metav1.StatusReasonUnauthorized
	case flight.CloseReload: // has nothing to do with the client
		return answerBadGateway(e.Error())
	}
	return a
}

// answerNoUpgrade is for an upstream that neither switches protocols nor
// refuses.
func answerNoUpgrade(code int) answer {
	return answer{
		code: http.StatusBadGateway, reason: metav1.StatusReasonInternalError, cause: "UpstreamUpgrade",
		message: fmt.Sprintf("the API server answered the upgrade with status %d", code),
	}
}

func answerRedirect() answer {
	return answer{
		code: http.StatusBadGateway, reason: metav1.StatusReasonInternalError, cause: "UpstreamRedirect",
		message: "the API server redirects to another server, and kuberelay does not pass that on",
	}
}

func answerAudit() answer {
	return answer{
		code: http.StatusServiceUnavailable, reason: metav1.StatusReasonServiceUnavailable, cause: "Audit", retryAfter: 1,
		message: "request not sent: kuberelay cannot write its audit event; tell its operator",
	}
}
