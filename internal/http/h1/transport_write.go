package h1

import (
	"context"
	"net"
	"time"
)

// A write that is lost on a dead connection cannot be repeated, and a long-running GET would wait
// there for ever. HTTP/1.1 has no ping, so these requests rely on the pings of the spare connection:
// while that is healthy, they take any pooled connection that was used since the spare was dialled.
//
// Otherwise, as after a change of network, they need a connection that has just had a response, or
// a new one. A small write may also use the spare after a ping. Only if the upstream turns new
// connections away do they take any that is open.

// justNow is how long a response alone shows that its connection works.
const justNow = time.Second

// trustPings lets the request take older connections if the spare is healthy, and reports whether
// it may.
func (w *waiter) trustPings(spare Spare) bool {
	if w.fresh || w.heard.IsZero() || spare == nil {
		return false
	}
	since, ok := spare.HealthySince()
	if ok = ok && since.Before(w.heard); ok {
		w.heard = since
	}
	return ok
}

// VouchFunc returns nil if a write may use the connection that was opened to an address at a time.
// It may wait.
type VouchFunc = func(ctx context.Context, remote net.Addr, opened time.Time) error

// checkoutForWrite completes [Transport.checkout] for a write. c is the pooled connection, if any.
func (t *Transport) checkoutForWrite(ctx context.Context, w waiter, c *conn) (*conn, *Error) {
	if c == nil {
		if w.x.mayUseSpare(w.request) && t.o.Spare.Answers(ctx, len(w.request.Payload), w.heard, t.o.Evidence().Patience()) {
			return nil, errSpare
		}
		var err *Error
		if c, err = t.await(ctx, w); err != nil {
			return nil, err
		}
		if !c.reused && !w.x.single {
			t.closeOldest(w.heard) // otherwise occasional writes would fill the pool
		}
	}
	if t.o.Vouch != nil {
		if err := t.o.Vouch(ctx, c.sock.RemoteAddr(), c.sock.opened); err != nil {
			t.discard(c, true)
			return nil, &Error{Phase: PhaseDial, Addr: t.o.Address, Err: ended(ctx, err)}
		}
		c.arm(time.Now(), w.timeout-w.timeout/16, w.timeout)
	}
	return c, nil
}

// closeOldest closes the connection that has been idle longest, if it has been since before a time.
func (t *Transport) closeOldest(before time.Time) {
	var oldest []*conn
	t.mu.Lock()
	if len(t.idle) > 0 && t.idle[0].idleAt.Before(before) {
		oldest = t.takeIdle(1)
	}
	t.mu.Unlock()
	for _, c := range oldest {
		t.discard(c, true)
	}
}
