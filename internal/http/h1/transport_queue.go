package h1

import (
	"context"
	"crypto/tls"
	"errors"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A request that finds no idle connection begins a dial, and takes what comes first: the new
// connection, one that another request returns, or, after a moment, the spare connection.
//
// While the upstream seems to be down, waiting requests share a dial. If the upstream turns a
// connection away while others are open, it probably limits their number. Requests then wait for
// the open connections, and the pool stays below that number for a while.

const (
	// recheck is how often a waiting request looks at the evidence and the spare connection.
	recheck = 100 * time.Millisecond
	// shareFor is how long further requests may join a dial. An older dial may be waiting out TCP's
	// back-off, although the upstream is back.
	shareFor = 500 * time.Millisecond
	// headroom is how many connections are left to others, such as probes, at an upstream that
	// limits them.
	headroom = 2
	// limitFor is how long such a limit is remembered. It grows by one each second, because the
	// upstream may have had another reason.
	limitFor = time.Minute
	// progressWithin is how recently a connection must have been made or returned for a request to wait
	// for the next one, although another upstream could take the request.
	progressWithin = time.Second
	// dialBacklog is the number of unfinished dials at which further reads prefer the spare
	// connection. A TLS handshake costs more CPU than a request. If every request dialled, a short
	// delay would cause handshakes that prolong the delay, and so cause more of them.
	dialBacklog = 16
)

// queue has the requests that wait for a connection. It is guarded by Transport.mu.
type queue struct {
	waiters  []*waiter  // the oldest first
	dials    []*dialing // those under way, the oldest first
	failed   bool       // the latest dial has failed
	began    time.Time  // when the latest dial began
	made     time.Time  // when a dial last succeeded
	returned time.Time  // when a connection last came back to the pool
	limit    int        // how many connections there may be at the time limited
	limited  time.Time  // when the upstream last turned a connection away; zero if there is no limit
}

// waiter is a request that waits for a connection.
type waiter struct {
	x       *exchange
	request *Request
	timeout time.Duration // for the response's head
	fresh   bool          // the request takes no idle connection
	heard   time.Time     // nor one that has been quiet since before this time
	wake    chan struct{} // has capacity 1
	// notBefore is the start of a [Request.Fresh], and otherwise zero. It replaces heard when there
	// are no new connections.
	notBefore time.Time

	// Guarded by Transport.mu.
	dial *dialing // the dial that the request waits for, if any
	conn *conn    // the result of that dial
	err  *Error   // why the request's latest dial has failed
}

// dialing is a connection that is being made.
type dialing struct {
	began     time.Time
	impatient bool
	cancel    context.CancelFunc
	waiters   int // guarded by Transport.mu
}

func (q *queue) wakeFirst() {
	if i := slices.IndexFunc(q.waiters, func(w *waiter) bool { return !w.fresh }); i >= 0 {
		q.waiters[i].signal()
	}
}

// spareHeard returns since when the spare must have been heard for the request to use it.
func (w *waiter) spareHeard() time.Time {
	switch {
	case w.request.Write:
		return time.Now().Add(-justNow)
	case w.request.Fresh:
		return w.notBefore
	}
	return time.Now().Add(-silence.PingOverdue)
}

// needsNew reports whether the request passes over connections that are idle.
func (w *waiter) needsNew() bool { return w.fresh || !w.heard.IsZero() }

func (w *waiter) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// reuse returns an idle connection, if there is one and the request accepts it.
func (w *waiter) reuse(t *Transport) *conn {
	if w.fresh {
		return nil
	}
	return t.reuse(w.request.chosen(), w.heard, w.timeout-w.timeout/16, w.timeout)
}

// skipsDial reports whether a read takes the spare connection because of [dialBacklog]. Dials also
// accumulate at a dead server, so the spare must have received something recently, and after the
// oldest dial began.
//
// A write has tried the spare already, and a [Request.Fresh] needs a new connection.
func (t *Transport) skipsDial(ctx context.Context, r *Request) bool {
	var oldest *dialing
	t.mu.Lock()
	if len(t.queue.dials) >= dialBacklog {
		oldest = t.queue.dials[0]
	}
	t.mu.Unlock()
	if oldest == nil || r.Write || r.Fresh {
		return false
	}
	within := min(time.Since(oldest.began), t.o.Evidence().Patience())
	return t.o.Spare.Answers(ctx, len(r.Payload), time.Now().Add(-within), 0)
}

// await waits for a connection. The error is errSpare if the request has to use the spare one.
func (t *Transport) await(ctx context.Context, w waiter) (*conn, *Error) {
	w.wake = make(chan struct{}, 1)
	began := time.Now()
	t.mu.Lock()
	t.queue.waiters = append(t.queue.waiters, &w)
	// After a break, kubectl proxy would still have its connection, and would not wait at all.
	rested := !t.queue.returned.IsZero() && began.Sub(t.queue.returned) >= t.o.IdleTimeout
	t.mu.Unlock()
	defer t.leave(ctx, &w)
	shares := w.x.mayUseSpare(w.request)
	if shares && t.skipsDial(ctx, w.request) {
		return nil, errSpare
	}
	if shares && t.o.Evidence().SlowToConnect() {
		t.o.Spare.Keep() // a watch that comes next must not begin to connect only then
	}
	tick := time.NewTicker(recheck)
	defer tick.Stop()
	for {
		if c := w.reuse(t); c != nil {
			return c, nil
		}
		evidence := t.o.Evidence()
		c, queued, err := t.advance(&w, evidence)
		if c != nil {
			if !w.x.upgrade {
				c.limitSilence()
			}
			c.arm(time.Now(), w.timeout-w.timeout/16, w.timeout)
			c.recordEcho(w.request.chosen())
			return c, nil
		}
		if (err != nil || queued || rested || evidence.Woken || time.Since(began) >= evidence.Patience()) && shares && t.o.Spare.Answers(ctx, len(w.request.Payload), w.spareHeard(), 0) {
			// While another server answers, a request is better off there, unless this one shows that
			// it is alive and that only new connections fail.
			if !evidence.Alternative || evidence.Woken && err == nil || queued || err != nil && err.atLimit() || err == nil && t.o.Spare.Answers(ctx, 0, began, 0) {
				return nil, errSpare
			}
		}
		// kubectl would wait on its one connection, so the request does until the spare is heard or lost.
		if err != nil && (evidence.Alternative || w.request.Impatient || !shares || !t.o.Spare.Answers(ctx, len(w.request.Payload), time.Time{}, 0)) {
			return nil, err
		}
		select {
		case <-w.wake:
		case <-tick.C:
		case <-ctx.Done():
			return nil, &Error{Phase: PhaseDial, Addr: t.o.Address, Err: context.Cause(ctx)}
		}
	}
}

// advance returns the result of a request's dial, or begins the dial that the request needs. queued
// is true if the request has to wait for an open connection instead.
func (t *Transport) advance(w *waiter, e silence.Evidence) (c *conn, queued bool, err *Error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	q, now := &t.queue, time.Now()
	var newest *dialing
	if len(q.dials) > 0 {
		newest = q.dials[len(q.dials)-1]
	}
	full := t.o.MaxDials > 0 && len(q.dials) >= t.o.MaxDials
	switch {
	case w.conn != nil:
		c, w.conn = w.conn, nil
		return c, false, nil
	case w.dial != nil:
		// A lost packet or one frozen server behind a load balancer must not take all the time.
		if !full && e.Direct && now.Sub(q.began) > e.Allow(t.o.DialTimeout) {
			t.beginDial(w.request.Impatient)
		}
		return nil, false, nil
	case w.err != nil && w.err.atLimit() && newest != nil && now.Sub(q.made) >= progressWithin:
		return nil, true, nil // the other dials will show whether there is a limit
	}
	mayQueue := !w.x.upgrade && !t.retired && (w.err == nil || turnedAway(w.err)) &&
		(!e.Alternative && !w.request.Impatient || min(now.Sub(q.returned), now.Sub(q.made)) < progressWithin)
	if w.err != nil && (!mayQueue || t.returning() == 0) {
		return nil, false, w.err
	}
	if allowed, limited := t.allowed(now); limited && mayQueue && len(t.conns)+len(q.dials) >= allowed && t.returning() > 0 {
		if w.fresh || !w.heard.Equal(w.notBefore) {
			w.fresh, w.heard = false, w.notBefore
			w.signal()
		}
		return nil, true, nil
	}
	down := q.failed || e.Down && now.Sub(q.made) > shareFor
	if full || newest != nil && down && now.Sub(newest.began) < shareFor && newest.impatient == w.request.Impatient {
		w.dial = newest
	} else {
		w.dial = t.beginDial(w.request.Impatient)
	}
	w.dial.waiters++
	w.err = nil
	return nil, false, nil
}

// leave takes a request out of the queue. Its dial goes on, so that a later request can use the
// connection, unless the request has ended and no other one waits for that dial.
func (t *Transport) leave(ctx context.Context, w *waiter) {
	t.mu.Lock()
	q, d, unused := &t.queue, w.dial, w.conn
	q.waiters = slices.DeleteFunc(q.waiters, func(other *waiter) bool { return other == w })
	if len(t.idle) > 0 {
		q.wakeFirst()
	}
	unwanted := false
	if d != nil {
		d.waiters--
		unwanted = d.waiters == 0 && (t.retired || ctx.Err() != nil)
	}
	t.mu.Unlock()
	if unwanted {
		d.cancel()
	}
	if unused != nil {
		t.putNew(unused)
	}
}

var connecting = guard.At("connection to an API server")

// beginDial makes a connection in the background. t.mu is held.
func (t *Transport) beginDial(impatient bool) *dialing {
	ctx, cancel := context.WithCancel(context.Background())
	d := &dialing{began: time.Now(), impatient: impatient, cancel: cancel}
	t.queue.dials, t.queue.began = append(t.queue.dials, d), d.began
	var c *conn
	err := &Error{Phase: PhaseDial, Addr: t.o.Address, Err: guard.ErrPanicked}
	connecting.Go(func() { c, err = t.dial(ctx, impatient) }, func() { t.dialed(d, c, err, ctx.Err() != nil) }, cancel)
	return d
}

// dialed gives a new connection to the first request that waits for it, or an error to all of them.
func (t *Transport) dialed(d *dialing, c *conn, err *Error, canceled bool) {
	refused := err != nil && !canceled && turnedAway(err)
	t.mu.Lock()
	q := &t.queue
	q.dials = slices.DeleteFunc(q.dials, func(other *dialing) bool { return other == d })
	if !canceled {
		q.failed = err != nil
	}
	if err == nil {
		q.made = time.Now()
	}
	if refused {
		t.setLimit()
	}
	for _, w := range q.waiters {
		if w.dial != d {
			continue
		}
		w.dial, w.conn, c = nil, c, nil
		if err != nil && !canceled { // a request may have joined just as the last one left
			w.err = new(*err)
		}
		w.signal()
	}
	// A request that needs a new connection would not find this one in the pool.
	if i := slices.IndexFunc(q.waiters, func(w *waiter) bool { return w.needsNew() && w.dial != nil }); c != nil && i >= 0 {
		w := q.waiters[i]
		w.dial.waiters--
		w.dial, w.conn, c = nil, c, nil
		w.signal()
	}
	t.mu.Unlock()
	if c != nil {
		t.putNew(c)
	}
	if refused && t.o.TurnedAway != nil {
		t.o.TurnedAway()
	}
}

// putNew puts a connection into the pool that no request has needed.
func (t *Transport) putNew(c *conn) {
	c.limitSilence()
	t.put(c, true)
}

// turnedAway reports whether a dial may have failed because too many connections are open.
func turnedAway(err *Error) bool {
	return !err.Timeout() && !errors.Is(err, ErrClosed) && !errors.As(err, new(DeclinedError)) &&
		!errors.As(err, new(*tls.CertificateVerificationError)) && neterr.Of(err) != neterr.NetworkUnreachable && neterr.Of(err) != neterr.HostUnreachable
}

// atLimit reports whether a connection was accepted and then turned away, as load balancers do it.
func (e *Error) atLimit() bool { return e.Phase == PhaseHandshake && turnedAway(e) }

// MakeRoom has the pool shrink, because the upstream has turned away a connection that is not the
// pool's.
func (t *Transport) MakeRoom() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setLimit()
}

// setLimit keeps the number of connections below what it is now. t.mu is held.
func (t *Transport) setLimit() {
	t.queue.limit, t.queue.limited = max(1, len(t.conns)-headroom), time.Now()
}

// allowed returns how many connections there may be, if the upstream has turned one away. The limit
// ends with the last connection, because the upstream was then probably down. t.mu is held.
func (t *Transport) allowed(now time.Time) (n int, limited bool) {
	q := &t.queue
	if q.limited.IsZero() {
		return 0, false
	}
	age := now.Sub(q.limited)
	if age >= limitFor || len(t.conns) == 0 {
		q.limited = time.Time{}
		return 0, false
	}
	return q.limit + int(age/time.Second), true
}

// isSurplus reports whether a connection that has become idle would keep others out. t.mu is held.
func (t *Transport) isSurplus(now time.Time) bool {
	allowed, limited := t.allowed(now)
	return limited && (len(t.conns) > allowed && t.returning() > 1 || len(t.idle) > len(t.queue.waiters))
}

// returning counts the connections that are idle, or will be in a bounded time. t.mu is held.
func (t *Transport) returning() (n int) {
	for c := range t.conns {
		if !c.long.Load() {
			n++
		}
	}
	return n
}
