package h1

import (
	"context"
	"net"
	"time"
)

// A write that is lost on a dead connection cannot be repeated, and its client never learns whether
// it has happened. So a write takes only a connection on which the upstream has just been heard: one
// of the pool that has just had a response, the spare after a ping, or a new one. Only if the upstream
// turns new connections away does a write take any that is open.

// justNow is how long ago that may have been.
const justNow = time.Second

// VouchFunc returns nil if a write may use the connection that was opened to an address at a time.
// It may wait.
type VouchFunc = func(ctx context.Context, remote net.Addr, opened time.Time) error

// checkoutForWrite is [Transport.checkout] for a write.
func (t *Transport) checkoutForWrite(ctx context.Context, w waiter) (*conn, *Error) {
	c := w.reuse(t)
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
