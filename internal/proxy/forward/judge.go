package forward

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// judge finds the attempt's line in the outcome table, from its response headers
// or its error.
func (x *exchange) judge() {
	if x.at.err != nil {
		x.at.verdict = deadlineOf(x, x.at.sent).ignoreClientTimeout(judgeError(x.at.ctx, x.at.err))
	} else {
		x.at.headers = time.Since(x.at.sent)
		if d := x.delay(); d != nil {
			d.Note(x.at.headers)
		}
		x.at.verdict = x.judgeHeaders(x.at.resp)
	}
	if u, v := x.at.Value(), x.at.verdict; v != verdictJoined {
		x.Cluster.attempted(u, x.Account.deferToProbe(u, v), x.at.err, x.at.headers)
	}
	x.trace(x.at.verdict, x.at.resp)
}

// judgeHeaders is judgeResponse, with what is known about the credential and the
// API group.
func (x *exchange) judgeHeaders(resp *http.Response) verdict {
	if peeked(resp.StatusCode) {
		cancel := x.at.cancel // x.at may be another attempt when a late timer runs
		defer timeouts.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	}
	if x.shared.joined {
		return verdictJoined
	}
	noteRetryAfter(x, resp)
	if v, own := judgeHost(x, resp); own {
		return v
	}
	switch {
	case resp.StatusCode == http.StatusUnauthorized && x.out.injected && refusesCredential(x, resp):
		noteRevocation(x, resp)
		return verdictUnauthorized
	case resp.StatusCode == http.StatusServiceUnavailable && unavailableGroup(x.Target, resp):
		x.Cluster.Groups.Learn(x.Target.Group, x.Target.Version)
		return verdictServerError
	case resp.StatusCode == http.StatusGatewayTimeout && (x.HTTP.Method == http.MethodHead || deadlineOf(x, x.at.sent).passed()): // no body need say why
		return verdictServerError
	}
	return judgeResponse(x.Target, x.MayBeAggregated(), resp)
}

// trace reports a verdict on the present attempt. A 4xx is an answer, and a client that has left
// needs none: neither is a failure.
func (x *exchange) trace(v verdict, resp *http.Response) {
	if x.Tracer != nil {
		x.Tracer.Outcome(x.at.Value(), v.outcome, v.outcome != verdictOK.outcome && v.outcome != verdictCancelled.outcome, resp)
	}
}

// outcome is what the circuit breaker counts for the present attempt's verdict.
func (x *exchange) outcome() balancer.Outcome { return x.Account.outcome(x.at.Value(), x.at.verdict) }

// unanswered fails a request whose last attempt has brought no response that the
// client may get. It returns nil if there is one.
func (x *exchange) unanswered() *Failure {
	v, err := x.at.verdict, x.at.err
	var refused *Failure
	if standInRefuses(x) {
		refused = failureStandIn()
	} else if v == verdictUnauthorized {
		refused = x.Sender.RefusedCredential()
	}
	if err == nil && refused == nil {
		return nil
	}
	x.at.discard(x.outcome())
	ended := flight.Ended(x.HTTP.Context())
	switch {
	case refused != nil:
		return refused
	case v == verdictCancelled && ended != nil:
		if !x.safe() && !unsent(err) { // a 401 or 403 would say that nothing has happened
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
		return &Failure{Answer: answer.NoUpstream(err.Error()), Cause: err}
	case v == verdictTimeout, v == verdictAbandoned:
		return &Failure{Answer: answer.Timeout(err.Error()), Cause: err}
	}
	return &Failure{Answer: answer.BadGateway(err.Error()), Cause: err}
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
	why, _, retry := x.Cluster.outlook()
	if why == "" {
		why = lost.Error()
	}
	a := answer.NoUpstream(why)
	if !retry {
		a.RetryAfter = 0 // the same request would meet the same
	}
	return &Failure{Answer: a, Cause: lost}
}

// ErrNoUpstream is the cause of a failure for which no upstream could be tried.
var ErrNoUpstream = errors.New("all are down")
