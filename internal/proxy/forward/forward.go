package forward

import (
	"cmp"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Serve forwards a request: it obtains the credential, makes the attempts, and passes the response
// on.
func Serve(r *Request) {
	x := exchanges.Get().(*exchange)
	x.Request = r
	x.retry.Request = r
	defer func() { // deferred, because the HTTP server survives a panic
		x.end()
		avoid := x.retry.avoid[:0] // reused, because a client's requests fill it for minutes after an error
		*x = exchange{}
		x.retry.avoid = avoid
		exchanges.Put(x)
	}()
	if f := x.afterWrite(x.begin(r.HTTP.URL.RawQuery)); f != nil {
		x.Fail(*f)
		return
	}
	x.reply().serve()
	x.endExecComparison()
}

// begin runs the request until an upstream's response headers have arrived in x.at.resp. It sends none
// of that response to the client.
func (x *exchange) begin(query string) *Failure {
	if query != "" || x.HTTP.URL.ForceQuery {
		x.out.query = "?" + query
	}
	if x.Protocol != "" {
		// Any response other than 101 must be the last one on its connection, because the bytes
		// that the client has sent after its request may already belong to the new protocol.
		x.Writer.Header().Set("Connection", "close")
	}
	if f := x.Observer.Begin(); f != nil {
		return f
	}
	if ended := x.Permit.Check(); ended != nil {
		return FailureEnded(ended)
	}
	lease, err := x.Sender.Credentials().Lease(x.HTTP.Context())
	if err != nil {
		return x.Sender.NoCredential(err, x.retry.maybeProcessed)
	}
	x.Lease = lease
	if f := x.readBody(); f != nil {
		return f
	}
	if x.Reviewer != nil {
		if f := x.Reviewer.Review(); f != nil {
			return f
		}
	}
	uploadTime := x.bufferBody()
	if f := x.roundTrip(x.Start.Add(uploadTime)); f != nil {
		x.endAttempt()
		return f
	}
	x.Result.IsolatedError = x.hasIsolatedError()
	if x.Reviewer != nil {
		x.Reviewer.Amend(x.at.resp)
	}
	return nil
}

// end releases everything that the request holds.
func (x *exchange) end() {
	defer x.Observer.End()
	x.endAttempt()
	x.releaseBody()
	x.Result.SharedWatch = x.shared.leave()
}

// roundTrip is the retry loop. It sends the request to one upstream after another, until there is a
// final response or failure. On success, x.at is the attempt with the response. The retry window
// starts at since. Upstreams in avoid are chosen last.
//
// A [Source] calls roundTrip again after the response to the client has begun, with another query in
// x.out. Interim responses are not passed on in that case.
func (x *exchange) roundTrip(since time.Time, avoid ...string) *Failure {
	x.retry = retryState{
		Request: x.Request, retryHistory: retryHistory{since: since}, avoid: x.retry.avoid, repeating: x.retry.repeating,
	}
	x.retry.avoid.forget(^failedRequest)
	x.retry.avoid.add(wasTried, avoid...)
	if x.after.upstream != "" {
		x.retry.avoid.add(wasTried, x.after.upstream)
	}
	if x.downstreamAttempt().Again {
		x.retry.retries = x.maxRetries()
	}
	x.beginComparison()
	var lastErr error // why the latest attempt got no response
	next := x.retry.pick()
	defer next.release() // in case the attempt is never sent, as after a panic
	x.retry.awaitLostHedge(&next)
	for {
		x.endAttempt()
		if !next.ok {
			if x.retry.resuming() && x.Cluster.Pool.AllPausedFor(x.Account.Claim) {
				return &Failure{Cause: ErrRetryAfter}
			}
			if next = x.retry.hold(); !next.ok {
				return x.noUpstreamFailure(lastErr)
			}
		}
		if use := x.Cluster.Hooks.Use; use != nil && use(x.HTTP.Context(), next.ID(), !x.safe()) {
			next.release()
			next = x.retry.pick()
			continue
		}
		lease, err := x.Sender.LeaseAt(x.HTTP.Context(), next.Value())
		if _, another := errors.AsType[TryAnotherError](err); another {
			lastErr = err
			x.retry.skip(&next)
			continue
		}
		if err != nil {
			return x.Sender.NoCredential(err, x.retry.maybeProcessed)
		}
		if lease != x.Lease {
			x.Lease = lease
			x.out.scheme = ""
		}
		x.prepare(next.Value())
		if chosen := next.ID(); x.shared.join(x, &next) {
			x.retry.setPrimary(chosen)
			continue
		}
		if f := x.send(&next); f != nil {
			return f
		}
		x.recordOutcome()
		x.compareAttempt()
		var more bool
		if next, more = x.nextAttempt(); !more {
			break
		}
		lastErr = x.at.err
	}
	if f := x.rescue(); f != nil {
		return f
	}
	x.endComparison()
	return x.finalFailure()
}

// send makes an attempt at the chosen upstream, and waits for response headers or an error.
// [exchange.endAttempt] ends the attempt.
func (x *exchange) send(c *choice) *Failure {
	u := c.Value()
	ctx, cancel := cancelable.WithCause(x.HTTP.Context())
	x.at = attempt{Attempt: c.Attempt, open: true, fallback: c.fallback, ctx: ctx, cancel: cancel, latency: -1}
	c.ok = false
	if x.wouldChangeCluster(u) {
		x.at.Report(balancer.Neutral)
		return &Failure{Cause: ErrOtherCluster}
	}
	x.Result.Attempts++
	x.Result.Upstream = u.ID
	x.Flight.Attempt(u, x.retry.mayAbandon(), cancel)
	if ended := cmp.Or(x.Permit.Check(), x.Cluster.retired.Load()); ended != nil {
		x.at.Report(balancer.Neutral)
		return FailureEnded(ended)
	}
	if x.Tracer != nil {
		x.out.request.Header = x.Tracer.Attempt(u, x.out.request.Header)
	}
	if x.Result.Code != 0 { // a stream is being resumed, and its client gets nothing until then
		defer timeoutGuard.After(ResumeTimeout, func() { cancel(ErrSilent) }).Stop()
	}
	if x.retry.rescuing {
		defer limitRescue(cancel)()
	}
	x.at.sent = time.Now()
	conns := x.Sender.Connections(u)
	switch {
	case x.Protocol != "":
		x.at.resp, x.at.tunnel, x.at.err = conns.Upgrade(ctx, &x.out.request)
	case x.sharesHTTP2() && x.Target.Verb == "watch":
		x.at.resp, x.at.err = x.shared.open(ctx, x, conns)
	case x.sharesHTTP2():
		x.at.resp, x.at.err = conns.Follow(ctx, &x.out.request)
	default:
		if x.at.resp, x.at.err = x.do(ctx, conns); x.at.err == nil {
			x.awaitBody()
		}
	}
	return nil
}

// wouldChangeCluster reports whether u belongs to another cluster than the one that began the
// response, or that got the lost write.
func (x *exchange) wouldChangeCluster(u *upstream.Upstream) bool {
	if x.responseBegun() && u.Origin != x.origin {
		return true
	}
	return x.after.set && u.Origin != x.after.origin
}

// endAttempt ends the current attempt, if there is one.
func (x *exchange) endAttempt() {
	if !x.at.open {
		return
	}
	x.at.open = false
	if x.Tracer != nil {
		x.Tracer.Left()
	}
	x.at.Done()
	x.Flight.Idle()
	x.at.cancel(nil)
}
