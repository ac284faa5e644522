package proxy

import (
	"errors"
	"net/http"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// serve takes a request that has passed the gates from its credential to its
// answer, and records it. If the answer is a watch that waits for its next event,
// serve returns that, and the exchange goes on: see [park].
func (x *exchange) serve() (waiting *body) {
	x.flight.Kind, x.flight.Listener, x.flight.Cluster = x.streamKind(), x.h.o.Owner, x.cluster
	x.flight.Moves = x.follow != nil
	x.h.o.Registry.Add(&x.flight)
	defer func() { // the server survives a panic
		if waiting == nil {
			x.end()
		}
	}()
	if x.protocol != "" {
		// Any answer but 101 is the last on its connection: what the client has
		// sent after its request may be of the protocol that it asked for.
		x.w.Header().Set("Connection", "close")
	}
	x.unblocked = x.mode.unblock(x)
	if f := x.forward(); f != nil {
		x.fail(*f)
	}
	return x.waiting
}

// end records the finished request and returns the exchange to its pool.
func (x *exchange) end() {
	defer x.release()
	if x.unblocked != nil {
		x.unblocked()
	}
	x.flight.Done()
	x.record.SharedWatch = x.twins.leave()
	note(x)
	for _, o := range slices.Backward(x.h.observers) {
		o.end(x, &x.record)
	}
	*x = exchange{}
	exchanges.Put(x)
}

// forward is the way of a request: credential, body, an upstream's answer, and
// that answer to the client. A failure is returned before the client has got
// anything.
func (x *exchange) forward() *failure {
	for _, o := range x.h.observers {
		if f := o.begin(x); f != nil {
			return f
		}
	}
	if ended := x.mode.allowed(x); ended != nil {
		return failureEnded(ended)
	}
	lease, err := x.mode.credentials(x).Lease(x.r.Context())
	if err != nil {
		return x.mode.noCredential(x, err)
	}
	x.lease = lease
	if f := x.readBody(); f != nil {
		return f
	}
	if body := x.upload.body; body != nil {
		defer body.Release()
	}
	if f := x.mode.review(x); f != nil {
		return f
	}
	defer func() {
		if x.waiting == nil {
			x.leave()
		}
	}()
	if f := x.reach(x.start); f != nil {
		return f
	}
	if f := x.askPlainly(); f != nil {
		return f
	}
	x.mode.narrow(x)
	x.answer()
	return nil
}

// reach sends the request to one upstream after the other, until one has
// answered or none can be expected to: x.at is then the attempt with the answer. The
// time for retries counts from since. Upstreams in without are chosen last.
//
// It can be called again after the answer to the client has begun, with another
// query in x.out: to the client it writes only interim responses, and none then.
func (x *exchange) reach(since time.Time, without ...string) *failure {
	x.tries = tries{since: since}
	x.tries.tried = append(x.tries.buffer[:0], without...)
	var lost error // why there is no answer so far
	next := x.choose()
	defer next.giveBack() // if it is never sent, as after a panic
	for {
		x.leave()
		if !next.ok {
			if next = x.hold(); !next.ok {
				return x.giveUp(lost)
			}
		}
		lease, err := x.mode.leaseAt(x.r.Context(), x, next.Value())
		if _, misfit := errors.AsType[misfitError](err); misfit {
			lost = err
			x.skip(&next)
			continue
		}
		if err != nil {
			return x.mode.noCredential(x, err)
		}
		if lease != x.lease {
			x.lease, x.out.scheme = lease, ""
		}
		x.prepare(next.Value())
		if x.twins.meet(x, &next) {
			continue
		}
		if f := x.send(&next); f != nil {
			return f
		}
		x.judge()
		var more bool
		if next, more = x.again(); !more {
			return x.unanswered()
		}
		lost = x.at.err
	}
}

// choice is the upstream for the next attempt, if there is one.
type choice struct {
	balancer.Attempt[*upstream.Upstream]
	ok    bool
	final bool // the request has followed its twins there
}

// giveBack ends an attempt that was not made, if there is one.
func (c *choice) giveBack() {
	if c.ok {
		c.ok = false
		c.Report(balancer.Neutral)
		c.Done()
	}
}

// choose asks the balancer for an upstream that was not tried.
func (x *exchange) choose() (c choice) {
	c.Attempt, c.ok = x.cluster.Pool.Pick(balancer.Request{
		Key: x.mode.key(x), Kind: x.kind, Tried: x.tries.tried, Held: !x.tries.holdTill.IsZero(), Claim: x.mode.claim(),
	})
	return c
}

// skip gives an attempt back. Its upstream counts as tried, so that it is chosen
// again only after a pause.
func (x *exchange) skip(c *choice) {
	c.giveBack()
	x.tries.tried = append(x.tries.tried, c.ID())
}

// send makes an attempt at the chosen upstream, until response headers or an
// error. [exchange.leave] ends it.
func (x *exchange) send(c *choice) *failure {
	u := c.Value()
	ctx, cancel := cancelable.WithCause(x.r.Context())
	x.at = attempt{Attempt: c.Attempt, open: true, ctx: ctx, cancel: cancel, headers: -1}
	c.ok = false
	if x.result.code != 0 && u.Origin != x.result.origin {
		x.at.Report(balancer.Neutral)
		return &failure{cause: errForeign}
	}
	x.record.Attempts++
	x.record.Upstream = u.ID
	x.flight.Attempt(u, x.mayMove(), cancel)
	ended := x.mode.allowed(x)
	if ended == nil {
		ended = x.cluster.retired.Load()
	}
	if ended != nil {
		x.at.Report(balancer.Neutral)
		return failureEnded(ended)
	}
	for _, o := range x.h.observers {
		o.attempt(x)
	}
	if x.result.code != 0 { // a stream goes on, and its client hears nothing meanwhile
		defer unblocking.After(resumeHead, func() { cancel(errSilent) }).Stop()
	}
	x.at.sent = time.Now()
	to := x.mode.connections(x, u)
	switch {
	case x.protocol != "":
		x.at.resp, x.at.tunnel, x.at.err = to.Upgrade(ctx, &x.out.request)
	case x.sharesHTTP2():
		x.at.resp, x.at.err = x.twins.watch(ctx, x, to)
	default:
		if x.at.resp, x.at.err = x.do(ctx, to); x.at.err == nil {
			awaitBody(x)
		}
	}
	return nil
}

// leave ends the attempt under way, if there is one.
func (x *exchange) leave() {
	if !x.at.open {
		return
	}
	x.at.open = false
	for _, o := range x.h.observers {
		o.left(x)
	}
	x.at.Done()
	x.flight.Idle()
	x.at.cancel(nil)
}

// judge finds the attempt's line in the outcome table, from its response headers
// or its error.
func (x *exchange) judge() {
	if x.at.err != nil {
		x.at.verdict = deadlineOf(x, x.at.sent).excuse(judgeError(x.at.ctx, x.at.err))
	} else {
		x.at.headers = time.Since(x.at.sent)
		if d := x.delay(); d != nil {
			d.Note(x.at.headers)
		}
		x.at.verdict = x.judgeHeaders(x.at.resp)
	}
	for _, o := range x.h.observers {
		o.verdict(x, x.at.verdict)
	}
}

// judgeHeaders is judgeResponse, with what is known about the credential and the
// API group.
func (x *exchange) judgeHeaders(resp *http.Response) verdict {
	if peeked(resp.StatusCode) {
		cancel := x.at.cancel // x.at may be another attempt when a late timer runs
		defer unblocking.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	}
	switch {
	case x.twins.joined:
		return verdictJoined
	case resp.StatusCode == http.StatusUnauthorized && x.out.injected && refusesCredential(x, resp):
		return verdictUnauthorized
	case resp.StatusCode == http.StatusServiceUnavailable && unavailableGroup(x.target, resp):
		x.cluster.Groups.Learn(x.target.Group, x.target.Version)
		return verdictServerError
	case resp.StatusCode == http.StatusGatewayTimeout && (x.r.Method == http.MethodHead || deadlineOf(x, x.at.sent).passed()): // no body need say why
		return verdictServerError
	}
	return judgeResponse(x.target, !x.cluster.own(x.target), resp)
}

func (x *exchange) log(msg string, fields ...zap.Field) {
	if ce := x.h.o.Log.Check(zap.DebugLevel, msg); ce != nil {
		ce.Write(append(fields, zap.String("cluster", x.cluster.Name), zap.String("audit-id", x.auditID))...)
	}
}
