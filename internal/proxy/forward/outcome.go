package forward

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"net"
	"net/http"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// Observation is what an attempt shows about its upstream's health.
type Observation uint8

// The values of [Observation].
const (
	ObserveNothing      Observation = iota
	ObservePass                     // the upstream answered
	ObserveRefused                  // the connection was refused, or there is no route
	ObserveReset                    // the connection was lost before an answer
	ObserveTimeout                  // no answer in time
	ObserveShuttingDown             // the upstream says that it is shutting down
	ObserveCertificate              // the upstream's certificate does not verify
	ObserveDoubt                    // a request failed, perhaps because of its client; only a probe can tell
)

// resend says which requests may go to another upstream after an outcome.
type resend uint8

const (
	resendNever resend = iota
	resendReads        // GET and HEAD
	resendSafe         // requests that may be processed twice
	resendAny          // all requests, because the upstream has processed nothing
)

// verdict is one row of the outcome table. It says what the result of an attempt means for the
// circuit breaker, for the health checks, and for the request.
type verdict struct {
	outcome string           // label of kuberelay_upstream_requests_total
	breaker balancer.Outcome // what the circuit breaker counts
	observe Observation      // what is reported to the health checks
	resend  resend           // which requests may be retried
	free    bool             // the retry counts neither as an attempt nor against the budget
	once    bool             // at most one retry, however many upstreams are left
	late    bool             // the retry is allowed even after retryWindow, since another upstream answers
	ready   bool             // the upstream stays READY, so a client that is bound to it does not move
	held    bool             // the upstream has already held the request, so it is not held again
}

// The rows of the outcome table.
var (
	verdictOK           = verdict{outcome: "success", breaker: balancer.Success, observe: ObservePass}      // including 4xx
	verdictUnauthorized = verdict{outcome: "unauthorized", breaker: balancer.Success, observe: ObservePass} // the credential was refused: see renewLease
	verdictThrottled    = verdict{outcome: "throttled", breaker: balancer.Success, observe: ObservePass}
	verdictServerError  = verdict{outcome: "server_error", breaker: balancer.Neutral} // caused by the request, or by a server behind the API server
	verdictUnavailable  = verdict{outcome: "unavailable", breaker: balancer.Failure, resend: resendReads, ready: true}
	verdictShuttingDown = verdict{outcome: "shutting_down", breaker: balancer.Neutral, observe: ObserveShuttingDown, resend: resendAny, free: true}
	// Either the API server or an aggregated API server is shutting down. The request gets a single
	// retry, which may reach another replica, and nothing is reported to the health checks.
	verdictShuttingBeyond = verdict{outcome: "shutting_down", breaker: balancer.Neutral, resend: resendAny, once: true, ready: true}
	// A server that is starting forbids everything, and a client would take that as final.
	verdictStarting  = verdict{outcome: "initializing", breaker: balancer.Neutral, resend: resendAny, free: true}
	verdictColdCache = verdict{outcome: "initializing", breaker: balancer.Neutral, resend: resendReads, once: true, ready: true}

	verdictRefused     = verdict{outcome: "connect", breaker: balancer.Failure, observe: ObserveRefused, resend: resendAny, free: true}
	verdictDialTimeout = verdict{outcome: "connect", breaker: balancer.Failure, observe: ObserveTimeout, resend: resendAny, free: true}
	verdictCertificate = verdict{outcome: "certificate", breaker: balancer.Neutral, observe: ObserveCertificate, resend: resendAny, free: true}
	// This host has run out of file descriptors, ports or buffers. No API server is to blame.
	verdictLocal   = verdict{outcome: "connect", breaker: balancer.Neutral, resend: resendAny, ready: true}
	verdictNotSent = verdict{outcome: "unprocessed", breaker: balancer.Neutral, resend: resendAny, free: true, ready: true}
	verdictStale   = verdict{outcome: "stale", breaker: balancer.Neutral, resend: resendSafe, free: true, ready: true}
	verdictLost    = verdict{outcome: "reset", breaker: balancer.Failure, observe: ObserveReset, resend: resendSafe}
	// The connection broke after the client's own ?timeout=: see client_timeout.go.
	verdictOverdue = verdict{outcome: "reset", breaker: balancer.Neutral, observe: ObserveDoubt}
	// The response to another request arrived. This request's response is lost, and the connection
	// is closed.
	verdictMismatched = verdict{outcome: "mismatched", breaker: balancer.Failure, resend: resendSafe}
	verdictTimeout    = verdict{outcome: "timeout", breaker: balancer.Failure, observe: ObserveTimeout}
	verdictAbandoned  = verdict{outcome: "timeout", breaker: balancer.Failure, resend: resendSafe, free: true, late: true}
	verdictUnsentCut  = verdict{outcome: "timeout", breaker: balancer.Failure, resend: resendAny, free: true, late: true}
	verdictBadRequest = verdict{outcome: "bad_request", breaker: balancer.Neutral}
	verdictCancelled  = verdict{outcome: "canceled", breaker: balancer.Neutral}
	verdictOvertaken  = verdict{outcome: "overtaken", breaker: balancer.Neutral} // another upstream has answered: see hedge_loser.go
	verdictJoined     = verdict{outcome: "shared", breaker: balancer.Neutral}    // nothing was sent: see shared_watch.go
)

// judgeError returns the verdict on an attempt that ended without response headers. ctx is the
// attempt's context, and its cause says who ended the attempt.
func judgeError(ctx context.Context, err error) verdict {
	sent, _ := errors.AsType[*h1.Error](err)
	if cause := context.Cause(ctx); cause != nil {
		switch {
		case endsRequest(cause):
			return verdictCancelled
		case unsent(err):
			return verdictUnsentCut
		}
		return verdictAbandoned
	}
	if errors.Is(err, h1.ErrMismatched) {
		return verdictMismatched
	}
	if sent != nil && sent.Phase == h1.PhaseRequest || errors.Is(err, h1.ErrRequestBody) {
		return verdictBadRequest
	}
	if certificateError(err) {
		return verdictCertificate
	}
	dialing := sent == nil && isDial(err)
	if sent != nil {
		dialing = sent.Phase == h1.PhaseDial || sent.Phase == h1.PhaseHandshake
	}
	switch {
	case dialing && isTimeout(err):
		return verdictDialTimeout
	case dialing && neterr.Of(err) == neterr.NoLocalAddress && sent != nil && strings.HasPrefix(sent.Addr, "["):
		return verdictRefused // IPv6 is switched off on this host
	case dialing && neterr.Of(err).LocalShortage():
		return verdictLocal
	case dialing:
		return verdictRefused
	case unsent(err):
		return verdictNotSent
	case isTimeout(err):
		return verdictTimeout
	case sent != nil && sent.IdleRace():
		return verdictStale
	}
	return verdictLost
}

// unsent reports whether an attempt failed before anything of its request was sent.
func unsent(err error) bool {
	sent, ok := errors.AsType[*h1.Error](err)
	return ok && sent.NothingWritten()
}

// endsRequest reports whether an attempt was cancelled because its whole request has ended. After any
// other cause, the request may continue at another upstream.
func endsRequest(cause error) bool {
	return cause != nil && !errors.Is(cause, flight.ErrAbandoned) && !errors.Is(cause, flight.ErrCut)
}

// judgeResponse returns the verdict on a response, from its status and, for some
// errors, the first bytes of the body. aggregated says whether an aggregated API
// server may serve the path's group.
func judgeResponse(t target.Target, aggregated bool, resp *http.Response) verdict {
	code := resp.StatusCode
	if code == http.StatusTooManyRequests || code == http.StatusServiceUnavailable {
		if v, ok := judgeUnprocessed(t, aggregated, resp); ok {
			return v
		}
	}
	switch {
	case code == http.StatusTooManyRequests:
		return verdictThrottled
	case code < 500:
		return verdictOK
	case aggregated, t.ReachesBeyond(),
		!t.IsResource, code != http.StatusBadGateway && code != http.StatusServiceUnavailable && code != http.StatusGatewayTimeout,
		code == http.StatusGatewayTimeout && tookTooLong(peekBody(resp)):
		return verdictServerError
	}
	return verdictUnavailable
}

// unavailableGroup recognises the response that the API server's aggregator gives for a group whose
// server is unavailable. A request for a core or custom resource never gets this response.
func unavailableGroup(t target.Target, resp *http.Response) bool {
	return t.Group != "" && resp.Header.Get("Content-Type") == "text/plain; charset=utf-8" &&
		bytes.HasPrefix(peekBody(resp), []byte("service unavailable"))
}

// tookTooLong recognises the API server's own 504. Clients can provoke it with
// ?timeout=, or with a request that takes long everywhere.
//
// Source: k8s.io/apiserver, pkg/server/filters/timeout.go and
// pkg/storage/errors.go.
func tookTooLong(body []byte) bool {
	return bytes.Contains(body, []byte("request did not complete within")) || bytes.Contains(body, []byte("ResourceVersionTooLarge"))
}

// judgeUnprocessed recognises a 429 or 503 that an API server sends before it processes a request.
// Pods, services and aggregated APIs may send the same text about themselves. Connection: close
// tells them apart, because kube-apiserver sets that header on its own responses and strips it from
// proxied ones. Without the header, a response for an aggregated API may come from either server.
// HTTP/2 has no such header. The text is believed there for a log, whose errors no pod writes.
func judgeUnprocessed(t target.Target, aggregated bool, resp *http.Response) (v verdict, ok bool) {
	own := resp.Close || resp.ProtoMajor == 2 && t.Subresource == "log"
	if t.ReachesBeyond() && !own {
		return verdict{}, false
	}
	switch text := peekBody(resp); {
	case shuttingDown(text) && aggregated && !own:
		return verdictShuttingBeyond, true
	case shuttingDown(text):
		return verdictShuttingDown, true
	case coldCache(resp):
		return verdictColdCache, true
	}
	return verdict{}, false
}

// coldCache recognises the API server's answer for a resource whose watch cache is not ready.
func coldCache(resp *http.Response) bool {
	return resp.StatusCode == http.StatusTooManyRequests && bytes.Contains(peekBody(resp), []byte("storage is (re)initializing"))
}

// shuttingDown recognises the responses of an API server that is shutting down or has not finished
// starting. In both cases the request was not processed.
//
// Source: k8s.io/apiserver, pkg/server/filters/{with_retry_after,waitgroup}.go, pkg/server/routes
// and util/notfoundhandler.
func shuttingDown(body []byte) bool {
	return bytes.Contains(body, []byte("apiserver is shutting down")) ||
		bytes.Contains(body, []byte("request has been made before all known HTTP paths have been installed"))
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

// certificateError reports whether a connection failed because of the upstream's
// certificate.
func certificateError(err error) bool {
	var (
		verify    *tls.CertificateVerificationError
		authority x509.UnknownAuthorityError
		hostname  x509.HostnameError
		invalid   x509.CertificateInvalidError
	)
	return errors.As(err, &verify) || errors.As(err, &authority) || errors.As(err, &hostname) || errors.As(err, &invalid)
}

func isDial(err error) bool {
	var op *net.OpError
	return errors.As(err, &op) && (op.Op == "dial" || op.Op == "proxyconnect" || op.Op == "socks connect")
}

func isTimeout(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout() || strings.Contains(err.Error(), "TLS handshake timeout")
}
