package forward

import (
	"bytes"
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// judge sets the attempt's verdict from its response headers or its error, and reports the verdict.
func (x *exchange) judge() {
	if x.at.err != nil {
		x.at.verdict = x.deadlineOf(x.at.sent).ignoreClientTimeout(judgeError(x.at.ctx, x.at.err))
	} else {
		x.at.headers = time.Since(x.at.sent)
		if all, own := x.hedgeDelays(); all != nil {
			all.note(own, x.at.sent, x.at.headers)
		}
		x.at.verdict = x.judgeHeaders(x.at.resp)
	}
	if u, v := x.at.Value(), x.at.verdict; v != verdictJoined {
		x.Cluster.attempted(u, x.Account.deferToProbe(u, v), x.at.err, x.at.headers)
	}
	x.trace(&x.at, x.at.verdict, x.at.resp)
}

// judgeHeaders returns the verdict on a response. It handles the cases that depend on the
// credential, the API group or a host, and leaves the others to judgeResponse.
func (x *exchange) judgeHeaders(resp *http.Response) verdict {
	if needsErrorBody(resp.StatusCode) {
		cancel := x.at.cancel // x.at may be another attempt when a late timer runs
		defer timeouts.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	}
	if x.shared.joined {
		return verdictJoined
	}
	if RetryAfter(resp) > 0 && x.mayPause() {
		x.Cluster.noteRetryAfter(x.at.ID(), x.Account.Claim, resp)
	}
	if v, own := x.judgeHost(resp); own {
		return v
	}
	switch {
	case resp.StatusCode == http.StatusUnauthorized && x.out.injected && x.refusesCredential(resp):
		x.noteRevocation(resp)
		return verdictUnauthorized
	case resp.StatusCode == http.StatusForbidden && (x.safe() || x.Target.Subresource != "proxy" && x.Target.Verb != "proxy"):
		// A write through …/proxy/ is left out, because a pod may have acted before its 403.
		if x.at.err = x.startingServerError(resp); x.at.err != nil { // without a retry, the client gets 503
			return verdictStarting
		}
		if x.at.forced {
			if _, starting := x.Cluster.examine(x.at.ctx, x.at.ID()); starting {
				return verdictStarting
			}
		}
	case resp.StatusCode == http.StatusServiceUnavailable && unavailableGroup(x.Target, resp):
		x.Cluster.Groups.Learn(x.Target.Group, x.Target.Version)
		return verdictServerError
	case resp.StatusCode == http.StatusGatewayTimeout && (x.HTTP.Method == http.MethodHead || x.deadlineOf(x.at.sent).passed()): // the cause is known without reading the body
		return verdictServerError
	}
	return judgeResponse(x.Target, x.MayBeAggregated(), resp)
}

var (
	errStarting   = errors.New("the API server is still starting")
	errForbidsAll = errors.New("the API server forbids kuberelay's credential even GET /api, as it does while it starts")
)

// startingServerError returns an error if a 403 forbids the grant's impersonation, and the server may
// not have loaded its RBAC rules yet.
//
// The health checks cannot tell: until then the server also forbids /readyz, which they take as a
// pass. So the same server is asked for /api, which Kubernetes allows every authenticated user. If
// the rules have arrived since the 403, /readyz still shows that the server is starting.
func (x *exchange) startingServerError(resp *http.Response) error {
	if sender, ok := x.Sender.(Impersonator); !ok || !sender.Impersonates() || resp.Header.Get(flowSchemaHeader) != "" {
		return nil
	}
	cancel := x.at.cancel
	defer timeouts.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	if !forbidsImpersonation(peekBody(resp)) {
		return nil
	}
	get := func(path string) (status int, body []byte) {
		at := x.Cluster.Pool.Force(x.at.ID(), x.at.Value(), balancer.CachedRead)
		got, _ := x.Cluster.callAt(x.at.ctx, at, x.Lease, Call{Method: http.MethodGet, Path: path, Claim: x.Account.Claim, accept: "*/*"}) // without a response, the 403 stands
		return got.Status, got.Body
	}
	if status, _ := get("/api"); status == http.StatusForbidden {
		return errForbidsAll
	}
	if _, checks := get("/readyz"); bytes.Contains(checks, []byte("[-]informer-sync ")) || bytes.Contains(checks, []byte("[-]poststarthook/")) {
		return errStarting
	}
	return nil
}

// trace reports a verdict on an attempt to the tracer. Neither a 4xx response nor a client
// that has left counts as a failure.
func (r *Request) trace(at *attempt, v verdict, resp *http.Response) {
	if r.Tracer != nil {
		r.Tracer.Outcome(at.Value(), v.outcome, v.outcome != verdictOK.outcome && v.outcome != verdictCancelled.outcome, resp)
	}
}

// finalFailure returns the failure of a request whose last attempt has no response that the client
// may get. It returns nil if there is such a response.
func (x *exchange) finalFailure() *Failure {
	v, err := x.at.verdict, x.at.err
	var refused *Failure
	switch {
	case x.tries.standInRefuses(&x.at):
		refused = failureStandIn()
	case v == verdictUnauthorized:
		refused = x.Sender.RefusedCredential()
	case err == nil:
		refused = x.forbiddenImpersonation()
	}
	if err == nil && refused == nil {
		return nil
	}
	x.at.discard(x.at.outcome(x.Account))
	ended := flight.Ended(x.HTTP.Context())
	switch {
	case refused != nil:
		return refused
	case ended != nil: // also if the attempt had failed by itself, because the end has prevented a retry
		if !x.safe() && !unsent(err) && v.resend != resendAny { // a 401 or 403 would wrongly tell the client that the write had no effect
			return &Failure{Answer: answer.BadGateway(ended.Error()), Cause: ended}
		}
		return FailureEnded(ended)
	case v == verdictCancelled && x.HTTP.Context().Err() != nil:
		return &Failure{Cause: err} // the client left
	case v == verdictCancelled:
		return &Failure{Answer: answer.BadGateway(context.Cause(x.at.ctx).Error()), Cause: err}
	case v == verdictBadRequest:
		return &Failure{Answer: answer.BadRequest(badRequest(err)), Cause: err}
	case v.resend == resendAny && !x.tries.uncertain:
		return x.Cluster.unavailable(err)
	case v == verdictTimeout, v == verdictAbandoned:
		return &Failure{Answer: answer.Timeout(err.Error()), Cause: err}
	}
	return &Failure{Answer: answer.BadGateway(err.Error()), Cause: err}
}

// badRequest returns the text of an error about the request, without the upstream's address.
func badRequest(err error) string {
	if sent, ok := errors.AsType[*h1.Error](err); ok {
		err = sent.Err
	}
	return err.Error()
}

// giveUp returns the failure of a request that found no upstream in time. lost is why the last
// attempt got no response. It is nil if that attempt got a response, or if no attempt was made.
func (x *exchange) giveUp(lost error) *Failure {
	if ended := flight.Ended(x.HTTP.Context()); ended != nil {
		return FailureEnded(ended)
	}
	if lost == nil {
		lost = ErrNoUpstream
	}
	if x.tries.uncertain {
		return &Failure{Answer: answer.BadGateway(lost.Error()), Cause: lost}
	}
	return x.Cluster.unavailable(lost)
}
