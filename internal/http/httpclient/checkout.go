package httpclient

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
)

// recheck is how often a waiting request chooses again, because time has passed and the server's health may
// have changed. Dials, pings and returned connections wake it at once.
const recheck = 100 * time.Millisecond

// queue has the requests that wait for a connection. It is guarded by Transport.mu.
type queue struct {
	dialHistory
	waiters []*waiter  // the oldest first
	dials   []*dialing // those under way, the oldest first
	limit   int        // how many connections there may be at the time limited
	limited time.Time  // when the upstream last refused a connection; zero if there is no limit
}

// wakeFirst tells the oldest request that waits for an idle connection that the pool has changed.
func (q *queue) wakeFirst() {
	if i := slices.IndexFunc(q.waiters, func(w *waiter) bool { return w.awaitsIdle }); i >= 0 {
		q.waiters[i].signal()
	}
}

// waiter is a request that needs a connection. While it is in the queue, Transport.mu guards it.
type waiter struct {
	requestState
	wake       chan struct{} // has capacity 1; nil until the request is in the queue
	awaitsIdle bool
	dialing    *dialing // set in the state dialPending
	conn       *conn    // set in the state dialSucceeded
	err        *Error   // why the request's latest dial has failed
}

// needsNew reports whether the request waits for a dial, and might not take a connection from the pool.
func (w *waiter) needsNew() bool {
	return w.dialing != nil && (w.fresh || w.upgrade || w.write || w.longRunning)
}

// endDial ends the request's wait for its dial. result and err apply if c is nil.
func (w *waiter) endDial(c *conn, result dialState, err *Error) {
	w.dialing.waiters--
	w.dialing = nil
	w.conn = c
	w.dial = result
	w.err = err
	if c != nil {
		w.dial = dialSucceeded
	}
	w.signal()
}

func (w *waiter) signal() {
	select {
	case w.wake <- struct{}{}:
	default:
	}
}

// checkout takes the steps that [chooseConn] chooses, until the request has a connection. That is an HTTP/1.1
// connection with its deadline set, or else an HTTP/2 connection. An exchange with a headerWait does not wait
// for a connection, and gets errLate instead.
func (x *exchange) checkout(ctx context.Context, r *Request) (*conn, h2client.Conn, *Error) {
	t := x.t
	w := &x.waiter
	timeout := x.timeout(r)
	*w = waiter{
		began: time.Now(), shareable: r.Shareable && !x.single && !r.Close && !r.hasReader(),
		write: r.Write, bulk: r.Bulk, multiClient: r.MultiClient, longRunning: r.HeaderTimeout < 0,
		fresh: r.Fresh, upgrade: x.upgrade, failFast: r.FailFast,
	}
	defer t.leave(ctx, w)
	mayReuse := !w.fresh && !w.upgrade
	reliesOnPings := mayReuse && (w.write || w.longRunning)
	if w.shareable || reliesOnPings {
		t.noteRequest(w.began)
	}
	for now := w.began; ; now = time.Now() {
		in := choiceInput{now: now, health: t.o.HealthData(), offered: t.offersHTTP2()}
		if w.multiClient && w.shareable {
			in.http2 = t.http2.SharedState(now)
		} else {
			in.http2 = t.http2.State(now)
		}
		x.sentAt = now
		switch action, c := x.step(&in); action {
		case actionNone:
			return nil, h2client.Conn{}, errLate
		case actionUseHTTP2:
			x.reused.Store(in.http2.Dialed.Before(w.began))
			return nil, in.http2.Conn, nil
		case actionPing:
			in.http2.Conn.Ping()
		case actionDialHTTP2:
			x.http2Tries++
			t.http2.Dial()
		case actionReuse:
			if x.reuse(c, r, now) {
				return c, h2client.Conn{}, nil
			}
		case actionUseDialed:
			if !x.upgrade {
				c.limitSilence()
			}
			if r.Write && !x.single {
				t.closeOldest(w.began.Add(-h2client.Recently)) // otherwise occasional writes would fill the pool
			}
			c.arm(now, timeout-timeout/16, timeout)
			c.recordEcho(r.chosen())
			return c, h2client.Conn{}, nil
		case actionFail:
			return nil, h2client.Conn{}, new(*w.err)
		case actionAwaitHTTP2, actionWait, actionQueue:
			select {
			case <-w.wake:
			case <-in.http2.Changed:
			case <-time.After(recheck - now.Sub(w.began)%recheck):
			case <-ctx.Done():
				return nil, h2client.Conn{}, &Error{Phase: PhaseDial, Addr: t.o.Address, Err: context.Cause(ctx)}
			}
		case actionDial, actionJoinDial: // step has done that
		}
	}
}

// step completes the input, chooses an action, and applies it to the pool, all under one lock. It returns
// actionNone if the request would have to wait, but must not.
func (x *exchange) step(in *choiceInput) (action connAction, c *conn) {
	t := x.t
	q := &x.t.queue
	w := &x.waiter
	t.mu.Lock()
	defer t.mu.Unlock()
	w.shareable = w.shareable && x.http2Tries < maxHTTP2Tries
	w.fresh = w.fresh || x.echoUsed
	in.request = w.requestState
	in.pool = t.poolState(in.now, w.err != nil)
	in.offered = in.offered && !t.retired
	action = chooseConn(in)
	waitsForAnyConn := action == actionWait && !w.fresh && !in.mustDial()
	w.awaitsIdle = action == actionQueue || waitsForAnyConn
	switch {
	case action == actionUseHTTP2:
		return action, nil
	case action == actionReuse, action == actionUseDialed:
		c = w.conn
		if action == actionReuse {
			c = t.pop()
		} else {
			w.conn = nil
		}
		t.countRead(c, w.shareable && !w.write && !w.bulk)
		return action, c
	case x.headerWait > 0:
		return actionNone, nil
	case w.wake == nil:
		w.wake = make(chan struct{}, 1)
		q.waiters = append(q.waiters, w)
	}
	if action == actionDial {
		t.beginDial(w.failFast)
	}
	if (action == actionDial || action == actionJoinDial) && w.dialing == nil {
		w.dialing = q.dials[len(q.dials)-1]
		w.dial = dialPending
		w.err = nil
		w.dialing.waiters++
	}
	return action, nil
}

// poolState returns a snapshot of the pool. t.mu is held.
func (t *Transport) poolState(now time.Time, afterFailure bool) poolState {
	q := &t.queue
	allowed, limited := t.allowed(now)
	p := poolState{
		dialHistory: q.dialHistory, reads: t.reads, dials: len(q.dials), dialTimeout: t.o.DialTimeout,
		expired:         !q.lastReturned.IsZero() && now.Sub(q.lastReturned) >= t.o.IdleTimeout,
		maxDialsReached: t.o.MaxDials > 0 && len(q.dials) >= t.o.MaxDials,
		atLimit:         limited && len(t.conns)+len(q.dials) >= allowed,
	}
	p.canQueue = (p.atLimit || afterFailure) && !t.retired && t.returning() > 0
	if n := len(t.idle); n > 0 && now.Sub(t.idle[n-1].idleAt) < t.o.IdleTimeout {
		p.idleSince = t.idle[n-1].idleAt
	}
	if n := len(q.dials); n > 0 {
		p.oldestDial = q.dials[0].began
		p.newestDial = q.dials[n-1].began
		p.newestFailFast = q.dials[n-1].failFast
	}
	return p
}

// reuse prepares an idle connection for the request. If it is no longer usable, reuse closes it.
func (x *exchange) reuse(c *conn, r *Request, now time.Time) (usable bool) {
	c.sock.ignoreDeadline = false
	if timeout := x.timeout(r); x.headerWait == 0 {
		c.arm(now, timeout-timeout/16, timeout)
	} else {
		c.arm(now, x.headerWait, x.headerWait+x.headerWait/2)
	}
	if c.stillIdle() {
		if c.recordEcho(r.chosen()) {
			c.reused = true
			x.t.reuses.Add(1)
			return true
		}
		x.echoUsed = true
	}
	x.t.discard(c, false)
	return false
}

// leave takes a request out of the queue. Its dial goes on, so that a later request can use the
// connection, unless the request has ended and no other one waits for that dial.
func (t *Transport) leave(ctx context.Context, w *waiter) {
	if w.wake == nil {
		return
	}
	t.mu.Lock()
	q := &t.queue
	d := w.dialing
	unused := w.conn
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
