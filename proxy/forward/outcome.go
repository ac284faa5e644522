package forward

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// retryScope says which requests may be retried after an outcome.
type retryScope uint8

const (
	retryNone  retryScope = iota
	retryReads            // GET and HEAD
	retrySafe             // requests that may be processed twice
	retryAll              // all requests, because the upstream has processed nothing
)

// outcome is the classified result of an attempt. It says what that result means for the circuit
// breaker, the health checks and [decideRetry]. Outcomes are compared by value.
type outcome struct {
	label      string            // label of kuberelay_upstream_requests_total
	breaker    balancer.Outcome  // what the circuit breaker counts
	observe    health.ResultKind // what is reported to the health checks; zero for nothing
	retry      retryScope        // which requests may be retried
	free       bool              // the retry counts neither against retry.maxAttempts nor against the budget
	once       bool              // at most one retry, however many upstreams are left
	failover   bool              // the upstream is unusable, so the limits on time and attempts do not apply
	staysReady bool              // the upstream stays READY, so a client that is bound to it does not move
	held       bool              // the upstream has already held the request, so it is not held again
}

// The outcomes of an attempt with a response.
var (
	// Any status below 500 that has no outcome of its own.
	outcomeOK = outcome{label: "success", breaker: balancer.Success, observe: health.Pass}
	// The API server has refused kuberelay's credential.
	outcomeUnauthorized = outcome{label: "unauthorized", breaker: balancer.Success, observe: health.Pass}
	// A 429 that has no outcome of its own.
	outcomeThrottled = outcome{label: "throttled", breaker: balancer.Success, observe: health.Pass}
	// A 5xx that was caused by the request, or by a server behind the API server.
	outcomeServerError = outcome{label: "server_error", breaker: balancer.Neutral}
	// A 502, 503 or 504 of the API server itself.
	outcomeUnavailable = outcome{label: "unavailable", breaker: balancer.Failure, retry: retryReads, staysReady: true}
	// The API server is shutting down, and has not processed the request.
	outcomeShuttingDown = outcome{
		label: "shutting_down", breaker: balancer.Neutral, observe: health.ShuttingDown, retry: retryAll,
		free: true,
	}
	// The same, unless a backend has sent the response. Neither has processed the request, but only a probe
	// can tell which it was.
	outcomeUnconfirmedRestart = outcome{
		label: "shutting_down", breaker: balancer.Neutral, observe: health.RequestFailed, retry: retryAll, free: true,
	}
	// Either the API server or an aggregated API server is shutting down. The request gets a single
	// retry, which may reach another replica, and nothing is reported to the health checks.
	outcomeAggregatedShutdown = outcome{
		label: "shutting_down", breaker: balancer.Neutral, retry: retryAll, once: true, staysReady: true,
	}
	// A 403 of a server that has not loaded its RBAC rules yet. A client would take it as final.
	outcomeStarting = outcome{label: "initializing", breaker: balancer.Neutral, retry: retryAll, free: true}
	// The resource's watch cache is not ready.
	outcomeColdCache = outcome{
		label: "initializing", breaker: balancer.Neutral, retry: retryReads, once: true, staysReady: true,
	}
	// The request has joined a shared watch, and nothing was sent: see shared_watch.go.
	outcomeSharedWatch = outcome{label: "shared", breaker: balancer.Neutral}
)

// The outcomes of an attempt without a response.
var (
	// The dial or the TLS handshake failed.
	outcomeConnectFailure = outcome{
		label: "connect", breaker: balancer.Failure, observe: health.Refused, retry: retryAll, free: true,
	}
	outcomeDialTimeout = outcome{
		label: "connect", breaker: balancer.Failure, observe: health.Timeout, retry: retryAll, free: true,
	}
	outcomeCertificate = outcome{
		label: "certificate", breaker: balancer.Neutral, observe: health.Certificate, retry: retryAll, free: true,
	}
	// This host has run out of file descriptors, ports or buffers.
	outcomeLocalError = outcome{label: "connect", breaker: balancer.Neutral, retry: retryAll, staysReady: true}
	// The connection failed before any of the request was written.
	outcomeNotSent = outcome{
		label: "unprocessed", breaker: balancer.Neutral, retry: retryAll, free: true, staysReady: true,
	}
	// A reused connection was closed without a response, perhaps because it had been idle.
	outcomeStaleConn = outcome{label: "stale", breaker: balancer.Neutral, retry: retrySafe, free: true, staysReady: true}
	// The connection broke after the request was sent.
	outcomeReset = outcome{label: "reset", breaker: balancer.Failure, observe: health.Reset, retry: retrySafe}
	// The connection broke after the client's own ?timeout=: see client_timeout.go.
	outcomeClientTimeout = outcome{label: "reset", breaker: balancer.Neutral, observe: health.RequestFailed}
	// The response to another request arrived, so the connection was closed.
	outcomeMismatched = outcome{label: "mismatched", breaker: balancer.Failure, retry: retrySafe}
	// The response headers did not arrive in time.
	outcomeTimeout = outcome{label: "timeout", breaker: balancer.Failure, observe: health.Timeout}
	// kuberelay cancelled the attempt, because the upstream is unresponsive or DOWN.
	outcomeAbandoned = outcome{label: "timeout", breaker: balancer.Failure, retry: retrySafe, free: true, failover: true}
	// The same, before any of the request was written.
	outcomeAbandonedUnsent = outcome{
		label: "timeout", breaker: balancer.Failure, retry: retryAll, free: true, failover: true,
	}
	// The client's request is invalid, or its body could not be read.
	outcomeBadRequest = outcome{label: "bad_request", breaker: balancer.Neutral}
	// A write was not sent, because all upstreams are hosts without a grant for the client.
	outcomeNoGrant = outcome{label: "unprocessed", breaker: balancer.Neutral}
	// The client or kuberelay has ended the whole request.
	outcomeCancelled = outcome{label: "canceled", breaker: balancer.Neutral}
	// The other attempt of a hedged read has won: see hedge_loser.go.
	outcomeHedgeLost = outcome{label: "overtaken", breaker: balancer.Neutral}
)

// lostResponse reports whether the request was sent, and the upstream or the network has lost its response.
func (o outcome) lostResponse() bool {
	return o == outcomeReset || o == outcomeStaleConn || o == outcomeMismatched || o == outcomeTimeout || o == outcomeAbandoned
}

// classifyError returns the outcome of an attempt that ended without response headers. ctx is the
// attempt's context, and its cause says who ended the attempt.
func classifyError(ctx context.Context, err error) outcome {
	failed, _ := errors.AsType[*httpclient.Error](err)
	dialing := neterr.IsDial(err)
	if failed != nil {
		dialing = failed.Phase == httpclient.PhaseDial || failed.Phase == httpclient.PhaseHandshake
	}
	switch cause := context.Cause(ctx); {
	case endsRequest(cause):
		return outcomeCancelled
	case cause != nil && unsent(err):
		return outcomeAbandonedUnsent
	case cause != nil:
		return outcomeAbandoned
	case errors.Is(err, hosts.ErrNoGrantAnywhere):
		return outcomeNoGrant
	case errors.Is(err, httpclient.ErrMismatched):
		return outcomeMismatched
	case failed != nil && failed.Phase == httpclient.PhaseRequest, errors.Is(err, httpclient.ErrRequestBody):
		return outcomeBadRequest
	case neterr.IsCertificate(err):
		return outcomeCertificate
	case dialing && neterr.IsTimeout(err):
		return outcomeDialTimeout
	case dialing && neterr.Of(err) == neterr.NoLocalAddress && failed != nil && strings.HasPrefix(failed.Addr, "["):
		return outcomeConnectFailure // IPv6 is switched off on this host
	case dialing && neterr.Of(err).LocalShortage():
		return outcomeLocalError
	case dialing:
		return outcomeConnectFailure
	case unsent(err):
		return outcomeNotSent
	case neterr.IsTimeout(err):
		return outcomeTimeout
	case failed != nil && failed.IdleRace():
		return outcomeStaleConn
	}
	return outcomeReset
}

// unsent reports whether an attempt failed before anything of its request was sent.
func unsent(err error) bool {
	failed, ok := errors.AsType[*httpclient.Error](err)
	return ok && failed.NothingWritten()
}

// endsRequest reports whether an attempt was cancelled because its whole request has ended. After any
// other cause, the request may continue at another upstream.
func endsRequest(cause error) bool {
	return cause != nil && !errors.Is(cause, flight.ErrAbandoned) && !errors.Is(cause, flight.ErrCut)
}

// classifyStatus returns the outcome of a response, from its status and, for some
// errors, the first bytes of the body. aggregated says whether an aggregated API
// server may serve the path's group.
func classifyStatus(t target.Target, aggregated bool, resp *http.Response) outcome {
	code := resp.StatusCode
	if code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable {
		if o, ok := classifyUnprocessed(t, aggregated, resp); ok {
			return o
		}
	}
	switch {
	case code == http.StatusTooManyRequests:
		return outcomeThrottled
	case code < 500:
		return outcomeOK
	case aggregated, t.ReachesBeyond(), !t.IsResource: // the error need not be the API server's
		return outcomeServerError
	case code == http.StatusBadGateway, code == http.StatusServiceUnavailable,
		code == http.StatusGatewayTimeout && !isRequestTimeout(peekBody(resp)):
		return outcomeUnavailable
	}
	return outcomeServerError
}

// unavailableGroup recognises the response that the API server's aggregator gives for a group whose
// server is unavailable. A request for a core or custom resource never gets this response.
func unavailableGroup(t target.Target, resp *http.Response) bool {
	return t.Group != "" && fromAggregator(resp)
}

func fromAggregator(resp *http.Response) bool {
	return resp.Header.Get("Content-Type") == "text/plain; charset=utf-8" &&
		bytes.HasPrefix(peekBody(resp), []byte("service unavailable"))
}

// isRequestTimeout recognises the API server's own 504. Clients can provoke it with
// ?timeout=, or with a request that takes long everywhere.
//
// Source: k8s.io/apiserver, pkg/server/filters/timeout.go and
// pkg/storage/errors.go.
func isRequestTimeout(body []byte) bool {
	return bytes.Contains(body, []byte("request did not complete within")) ||
		bytes.Contains(body, []byte("ResourceVersionTooLarge"))
}

// classifyUnprocessed recognises a 429 or 503 that an API server sends before it processes a request.
// Pods, services and aggregated APIs may send the same text about themselves. Connection: close tells
// them apart, because kube-apiserver sets it on its own responses and strips it from proxied ones.
// HTTP/2 has no such header, so there the text is also trusted for a log request, whose error
// responses never come from a pod.
func classifyUnprocessed(t target.Target, aggregated bool, resp *http.Response) (o outcome, ok bool) {
	logOverHTTP2 := resp.ProtoMajor == 2 && t.Subresource == "log"
	own := resp.Close || logOverHTTP2
	if t.ReachesBeyond() && !own {
		return outcome{}, false
	}
	switch text := peekBody(resp); {
	case shuttingDown(text) && aggregated && !own:
		return outcomeAggregatedShutdown, true
	case shuttingDown(text):
		return outcomeShuttingDown, true
	case coldCache(resp):
		return outcomeColdCache, true
	}
	return outcome{}, false
}

// coldCache recognises the API server's response for a resource whose watch cache is not ready.
func coldCache(resp *http.Response) bool {
	return resp.StatusCode == http.StatusTooManyRequests &&
		bytes.Contains(peekBody(resp), []byte("storage is (re)initializing"))
}

// shuttingDown recognises the responses of an API server that is shutting down or has not finished
// starting. In both cases the request was not processed.
//
// Source: k8s.io/apiserver, pkg/server/filters/{with_retry_after,waitgroup}.go, pkg/server/routes
// and util/notfoundhandler.
func shuttingDown(body []byte) bool {
	return bytes.Contains(body, []byte("apiserver is shutting down")) || stillStarting(body)
}

func stillStarting(body []byte) bool {
	return bytes.Contains(body, []byte("request has been made before all known HTTP paths have been installed"))
}

// unauthorizedStatus recognises the API server's own 401: a Status, as JSON or
// protobuf.
func unauthorizedStatus(body []byte) bool {
	const unauthorized = string(metav1.StatusReasonUnauthorized)
	if bytes.HasPrefix(body, []byte("k8s\x00")) {
		return bytes.Contains(body, []byte(unauthorized))
	}
	var status struct{ Kind, Reason string }
	return json.Unmarshal(body, &status) == nil && status.Kind == "Status" && status.Reason == unauthorized
}
