package localreply

import (
	"errors"
	"fmt"
	"net/http"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// NoUpstream is the response to a request that no API server has processed.
func NoUpstream(detail string) Status {
	return Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, RetryAfter: 1,
		Cause: "NoUpstream", Message: "no API server of the cluster can be used: " + detail,
	}
}

// NoHost is [NoUpstream] for a proxy whose upstreams are kuberelay hosts.
func NoHost(detail string) Status {
	a := NoUpstream(detail)
	a.Message = "no kuberelay host of the cluster can be used: " + detail
	return a
}

// CauseCredential is the cause of [Credential].
const CauseCredential metav1.CauseType = hosts.CredentialCause

// Credential is the response to a request that was not sent because no credential can be obtained.
func Credential(message string) Status {
	return Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, RetryAfter: 1,
		Cause: CauseCredential, Message: message,
	}
}

// The causes of [BadGateway] and [Timeout].
const (
	CauseLost    metav1.CauseType = "UpstreamLost"
	CauseTimeout metav1.CauseType = "UpstreamTimeout"
)

// BadGateway is the response to a request whose upstream response was lost.
func BadGateway(detail string) Status {
	return Status{
		Code: http.StatusBadGateway, Reason: metav1.StatusReasonInternalError,
		Cause: CauseLost, Message: "the server's response was lost and the request may have been processed: " + detail,
	}
}

// Timeout is the response to a request that the upstream did not respond to in time.
func Timeout(detail string) Status {
	return Status{
		Code: http.StatusGatewayTimeout, Reason: metav1.StatusReasonTimeout,
		Cause: CauseTimeout, Message: "the server did not respond in time and the request may have been processed: " + detail,
	}
}

// BadRequest is the response to a malformed request.
func BadRequest(detail string) Status {
	return Status{Code: http.StatusBadRequest, Reason: metav1.StatusReasonBadRequest, Cause: "BadRequest", Message: detail}
}

// Forbidden is the response to a request that access control refuses. cause names the check that failed.
func Forbidden(cause metav1.CauseType, detail string) Status {
	return Status{Code: http.StatusForbidden, Reason: metav1.StatusReasonForbidden, Cause: cause, Message: detail}
}

// Form is the response to a request whose form is not proxied: the methods CONNECT and TRACE, the
// request-target *, and a request without a path. Form may add fields to h, the response's header.
func Form(h http.Header, r *http.Request) Status {
	switch {
	case r.Method == http.MethodConnect, r.Method == http.MethodTrace:
		h.Set("Allow", "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS")
		return Status{
			Code: http.StatusMethodNotAllowed, Reason: metav1.StatusReasonMethodNotAllowed, Cause: "Method",
			Message: "the method " + r.Method + " is not proxied",
		}
	case r.URL.Path == "":
		return BadRequest("the request-target has no path: paths of the API server begin with /")
	}
	return BadRequest("the request-target * stands for the server as a whole, which is not proxied: request a path")
}

// Unauthenticated is a 401 without a WWW-Authenticate challenge, because kuberelay accepts nothing
// that a browser's password dialogue could send.
func Unauthenticated(err error) Status {
	a := Status{
		Code: http.StatusUnauthorized, Reason: metav1.StatusReasonUnauthorized,
		Cause: "Identity", Message: err.Error(),
	}
	if refusal, ok := errors.AsType[*identify.Refusal](err); ok {
		a.Cause = metav1.CauseType(refusal.Reason)
	}
	return a
}

// Limit is the response to a request over a client's limits. It has the form in which the API
// server's priority and fairness refuses requests (KEP-1040).
func Limit(err error) Status {
	a := Status{
		Code: http.StatusTooManyRequests, Reason: metav1.StatusReasonTooManyRequests,
		Cause: "Limit", Message: err.Error(), RetryAfter: 1,
	}
	if exceeded, ok := errors.AsType[*limit.Exceeded](err); ok {
		a.Cause = metav1.CauseType(exceeded.Limit)
		a.RetryAfter = exceeded.RetryAfter
	}
	return a
}

// Ended is the response to a request that kuberelay ended before any response had begun. It is only
// for requests that were not sent or that change nothing.
func Ended(e *flight.EndedError) Status {
	a := Forbidden(metav1.CauseType(e.Reason), e.Error())
	switch e.Reason {
	case flight.CloseExpired, flight.CloseRevoked, flight.CloseRemoved:
		a.Code = http.StatusUnauthorized
		a.Reason = metav1.StatusReasonUnauthorized
	case flight.CloseNamespaces:
		a.Code = http.StatusGone
		a.Reason = metav1.StatusReasonExpired
	case flight.CloseLimit:
		return Limit(e)
	case flight.CloseReload, flight.CloseHostRemoved: // the client is not at fault
		return BadGateway(e.Error())
	}
	return a
}

// NoUpgrade is the response to an upgrade when the upstream neither switches protocols nor returns
// an error.
func NoUpgrade(code int) Status {
	return Status{
		Code: http.StatusBadGateway, Reason: metav1.StatusReasonInternalError, Cause: "UpstreamUpgrade",
		Message: fmt.Sprintf("the server responded to the upgrade with status %d", code),
	}
}

// Redirect replaces a response that redirects to another server.
func Redirect() Status {
	return Status{
		Code: http.StatusBadGateway, Reason: metav1.StatusReasonInternalError, Cause: "UpstreamRedirect",
		Message: "the server redirects to another server, and kuberelay does not pass that on",
	}
}

// Audit is the response to a request that was not sent because its audit event cannot be written.
func Audit() Status {
	return Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, Cause: "Audit", RetryAfter: 1,
		Message: "request not sent: kuberelay cannot write its audit event; tell its operator",
	}
}

// Recording is the response to an exec or attach that was refused because it cannot be recorded.
func Recording(why error) Status {
	return Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable,
		Cause: "Recording", Message: why.Error(),
	}
}

// RefusedCredential replaces the API server's 401, because the client would think that its own
// credential was refused.
func RefusedCredential(auditID string) Status {
	return Status{
		Code: http.StatusBadGateway, Reason: metav1.StatusReasonInternalError, Cause: hosts.RefusedCredentialCause,
		Message: "the API server refuses a credential of this listener" + AskOperator(auditID),
	}
}

// Full is the response to a request at a listener that has reached its limit of connections.
func Full(limit int) Status {
	text := fmt.Sprintf("all %d connections of this listener are in use", limit)
	return Status{
		Code: http.StatusServiceUnavailable, Reason: metav1.StatusReasonServiceUnavailable, RetryAfter: 1,
		Cause: "Connections", Message: text, Warning: "kuberelay: " + text, // [Status.To] cannot be used without the request
	}
}
