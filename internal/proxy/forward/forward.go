package forward

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
)

// Serve forwards a request: it obtains the credential, makes the attempts, and passes the response
// on.
func Serve(r *Request) {
	x := exchanges.Get().(*exchange)
	x.Request, x.tries.Request = r, r
	defer func() { // deferred, because the HTTP server survives a panic
		x.end()
		*x = exchange{}
		exchanges.Put(x)
	}()
	if f := x.begin(r.HTTP.URL.RawQuery); f != nil {
		x.Fail(*f)
		return
	}
	x.reply().answer()
}

// begin takes the request up to an upstream's response, which it leaves in x.at.resp. It sends no
// part of that response to the client.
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
		return x.Sender.NoCredential(err, x.tries.uncertain)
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
	if f := x.reach(x.Start); f != nil {
		x.leave()
		return f
	}
	if x.Reviewer != nil {
		x.Reviewer.Amend(x.at.resp)
	}
	return nil
}

// end releases everything that the request holds.
func (x *exchange) end() {
	defer x.Observer.End()
	x.leave()
	x.Body.release()
	x.Result.SharedWatch = x.shared.leave()
}

// reach sends the request to one upstream after another, until one has answered or no answer can be
// expected. On success, x.at is the attempt with the response. The time limit for retries counts
// from since. Upstreams in without are chosen last.
//
// A [Source] calls reach again after the response to the client has begun, with another query in
// x.out. Interim responses are not passed on in that case.
func (x *exchange) reach(since time.Time, without ...string) *Failure {
	x.tries = tries{Request: x.Request, since: since, repeating: x.tries.repeating}
	x.tries.tried = append(x.tries.buffer[:0], without...)
	if x.asked().Again {
		x.tries.charged = x.Cluster.Pool.Config().Retry.MaxAttempts - 1
	}
	var lost error // why the latest attempt got no response
	next := x.tries.choose()
	defer next.release() // in case the attempt is never sent, as after a panic
	for {
		x.leave()
		if !next.ok {
			if x.tries.resuming() && x.Cluster.Pool.AllPausedFor(x.Account.Claim) {
				return &Failure{Cause: ErrRetryAfter}
			}
			if next = x.tries.hold(); !next.ok {
				return x.giveUp(lost)
			}
		}
		if x.Cluster.use(x.HTTP.Context(), next.ID(), !x.safe()) {
			next.release()
			next = x.tries.choose()
			continue
		}
		lease, err := x.Sender.LeaseAt(x.HTTP.Context(), next.Value())
		if _, another := errors.AsType[TryAnotherError](err); another {
			lost = err
			x.tries.skip(&next)
			continue
		}
		if err != nil {
			return x.Sender.NoCredential(err, x.tries.uncertain)
		}
		if lease != x.Lease {
			x.Lease, x.out.scheme = lease, ""
		}
		x.prepare(next.Value())
		if chosen := next.ID(); x.shared.join(x, &next) {
			x.tries.noteStandIn(chosen)
			continue
		}
		if f := x.send(&next); f != nil {
			return f
		}
		x.judge()
		var more bool
		if next, more = x.nextAttempt(); !more {
			return x.finalFailure()
		}
		lost = x.at.err
	}
}

// send makes an attempt at the chosen upstream, and waits for response headers or an error.
// [exchange.leave] ends the attempt.
func (x *exchange) send(c *choice) *Failure {
	u := c.Value()
	ctx, cancel := cancelable.WithCause(x.HTTP.Context())
	x.at = attempt{Attempt: c.Attempt, open: true, forced: c.forced, ctx: ctx, cancel: cancel, headers: -1}
	c.ok = false
	if x.Result.Code != 0 && u.Origin != x.origin {
		x.at.Report(balancer.Neutral)
		return &Failure{Cause: ErrOtherCluster}
	}
	x.Result.Attempts++
	x.Result.Upstream = u.ID
	x.Flight.Attempt(u, x.tries.mayMove(), cancel)
	ended := x.Permit.Check()
	if ended == nil {
		ended = x.Cluster.retired.Load()
	}
	if ended != nil {
		x.at.Report(balancer.Neutral)
		return FailureEnded(ended)
	}
	if x.Tracer != nil {
		x.out.request.Header = x.Tracer.Attempt(u, x.out.request.Header)
	}
	if x.Result.Code != 0 { // a stream is being resumed, and its client gets nothing until then
		defer timeouts.After(ResumeTimeout, func() { cancel(ErrSilent) }).Stop()
	}
	x.at.sent = time.Now()
	to := x.Sender.Connections(u)
	switch {
	case x.Protocol != "":
		x.at.resp, x.at.tunnel, x.at.err = to.Upgrade(ctx, &x.out.request)
	case x.sharesHTTP2() && x.Target.Verb == "watch":
		x.at.resp, x.at.err = x.shared.open(ctx, x, to)
	case x.sharesHTTP2():
		x.at.resp, x.at.err = to.Follow(ctx, &x.out.request)
	default:
		if x.at.resp, x.at.err = x.do(ctx, to); x.at.err == nil {
			x.awaitBody()
		}
	}
	return nil
}

// leave ends the current attempt, if there is one.
func (x *exchange) leave() {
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
