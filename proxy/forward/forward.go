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
	f := x.begin(r.HTTP.URL.RawQuery)
	f = x.afterWrite(f)
	if f != nil {
		x.Fail(*f)
		return
	}
	x.reply().serve()
	x.endExecSteering()
}

// begin runs the request until an upstream's response headers have arrived in x.attempt.resp. It sends none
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
	if x.Reviewer != nil && x.Body.buffered != nil {
		x.Reviewer.Buffered(x.Body.buffered)
	}
	x.out.addsGzip = x.addsGzip()
	if f := x.roundTrip(x.Start.Add(uploadTime)); f != nil {
		x.endAttempt()
		return f
	}
	x.Result.IsolatedError = x.hasIsolatedError()
	x.Result.HostFailed = x.hostFailed()
	if x.out.addsGzip {
		decompress(x.attempt.resp)
	}
	if x.Reviewer != nil {
		x.Reviewer.Amend(x.attempt.resp)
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
// final response or failure. On success, x.attempt is the attempt with the response. The retry window
// starts at since. Upstreams in avoid are chosen last.
//
// A [Source] calls roundTrip again after the response to the client has begun, with another query in
// x.out. Interim responses are not passed on in that case.
func (x *exchange) roundTrip(since time.Time, avoid ...string) *Failure {
	x.resetRetries(since, avoid)
	x.beginSteering()
	next := x.retry.pick()
	defer next.release() // in case the attempt is never sent, as after a panic
	x.retry.awaitLostHedge(&next)
	for again := true; again; {
		x.endAttempt()
		if f := x.choose(&next); f != nil {
			return f
		}
		authorized, f := x.authorize(next.Value())
		if f != nil {
			return f
		}
		if !authorized {
			x.retry.skip(&next)
			next = x.retry.pick()
			continue
		}
		x.prepare(next.Value())
		if moved := x.joinIdenticalWatches(&next); moved {
			continue
		}
		if f := x.send(&next); f != nil {
			return f
		}
		next, again = x.decide()
	}
	if f := x.rescue(); f != nil {
		return f
	}
	x.endSteering()
	return x.finalFailure()
}

// resetRetries forgets the attempts of an earlier run of the loop, except for their server errors.
func (x *exchange) resetRetries(since time.Time, avoid []string) {
	x.retry = retryState{
		Request: x.Request, since: since, avoid: x.retry.avoid, repeating: x.retry.repeating,
	}
	x.retry.avoid.forget(^failedRequest)
	x.retry.avoid.add(wasTried, avoid...)
	if x.followsLostWrite() && x.lostWrite.upstream != "" {
		x.retry.avoid.add(wasTried, x.lostWrite.upstream)
	}
	if x.downstreamAttempt().Again {
		x.retry.retries = x.maxRetries()
	}
}

// choose makes next an upstream that can be used now. It waits for one if next is empty, and picks again if
// the request has waited for a probe.
func (x *exchange) choose(next *choice) *Failure {
	for {
		if !next.ok {
			if x.retry.resuming() && x.Cluster.Pool.AllPausedFor(x.Account.Claim) {
				return &Failure{Cause: ErrRetryAfter}
			}
			*next = x.retry.hold()
		}
		if !next.ok {
			return x.noUpstreamFailure()
		}
		if pickAgain := x.use(next.ID()); !pickAgain {
			return nil
		}
		next.release()
		*next = x.retry.pick()
	}
}

// use tells the cluster that the request is about to use an upstream, and reports whether it has waited for a probe.
func (x *exchange) use(id string) (waited bool) {
	x.Cluster.Health.Use(id)
	return x.Protocol != "" && x.Cluster.Probes.AwaitBeforeSession(x.HTTP.Context(), id)
}

// authorize obtains the credential for an attempt at u. It returns false without a failure if the credential may
// only be sent to another upstream.
func (x *exchange) authorize(u *upstream.Upstream) (bool, *Failure) {
	lease, err := x.Sender.LeaseAt(x.HTTP.Context(), u)
	if _, another := errors.AsType[TryAnotherError](err); another {
		x.retry.lastErr = err
		return false, nil
	}
	if err != nil {
		return false, x.Sender.NoCredential(err, x.retry.maybeProcessed)
	}
	if lease != x.Lease {
		x.setLease(lease)
	}
	return true, nil
}

// send makes an attempt at the chosen upstream, and waits for response headers or an error.
// [exchange.endAttempt] ends the attempt.
func (x *exchange) send(c *choice) *Failure {
	u := c.Value()
	ctx, cancel := cancelable.WithCause(x.HTTP.Context())
	x.attempt = attempt{Attempt: c.Attempt, open: true, fallback: c.fallback, ctx: ctx, cancel: cancel, latency: -1}
	c.ok = false
	if x.wouldChangeCluster(u) {
		x.attempt.Report(balancer.Neutral)
		return &Failure{Cause: ErrOtherCluster}
	}
	x.Result.Attempts++
	x.Result.Upstream = u.ID
	x.Flight.Attempt(u, x.retry.mayAbandon(), cancel)
	if ended := cmp.Or(x.Permit.Check(), x.Cluster.retired.Load()); ended != nil {
		x.attempt.Report(balancer.Neutral)
		return FailureEnded(ended)
	}
	if x.Tracer != nil {
		x.out.request.Header = x.Tracer.Attempt(u, x.out.request.Header)
	}
	if x.responseBegun { // a stream is being resumed, and its client gets nothing until then
		defer timeoutGuard.After(ResumeTimeout, func() { cancel(ErrSilent) }).Stop()
	}
	if x.retry.rescuing {
		defer limitRescue(cancel)()
	}
	if x.heads != nil {
		x.prefetchHeads()
	}
	x.attempt.sent = time.Now()
	conns := x.Sender.Connections(u)
	switch {
	case x.Protocol != "":
		x.attempt.resp, x.attempt.tunnel, x.attempt.err = conns.Upgrade(ctx, &x.out.request)
	case x.sharesHTTP2() && x.Target.Verb == "watch":
		x.attempt.resp, x.attempt.err = x.shared.open(ctx, x, conns)
	case x.sharesHTTP2():
		x.attempt.resp, x.attempt.err = conns.Follow(ctx, &x.out.request)
	default:
		x.attempt.resp, x.attempt.err = x.do(ctx, conns)
		if x.attempt.err == nil {
			x.awaitBody()
		}
	}
	return nil
}

// decide records the outcome of the current attempt, and reports whether another follows. next is empty if that
// attempt has to wait for an upstream.
func (x *exchange) decide() (next choice, again bool) {
	x.recordOutcome()
	x.compareAttempt()
	x.retry.lastErr = x.attempt.err
	return x.nextAttempt()
}
