package httpclient

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// dialing is an HTTP/1.1 connection that is being opened.
type dialing struct {
	began    time.Time
	failFast bool
	cancel   context.CancelFunc
	waiters  int // guarded by Transport.mu
}

// dialHistory says how the pool has fared recently.
type dialHistory struct {
	lastDial       time.Time // when the latest dial began
	lastDialFailed bool
	lastConnected  time.Time // when a dial last succeeded
	lastReturned   time.Time // when a connection last came back to the pool
}

var dialGuard = guard.At("connection to an API server")

// beginDial makes a connection in the background. t.mu is held.
func (t *Transport) beginDial(failFast bool) {
	ctx, cancel := context.WithCancel(context.Background())
	d := &dialing{began: time.Now(), failFast: failFast, cancel: cancel}
	t.queue.dials = append(t.queue.dials, d)
	t.queue.lastDial = d.began
	var c *conn
	err := &Error{Phase: PhaseDial, Addr: t.o.Address, Err: guard.ErrPanicked}
	dialGuard.Go(func() { c, err = t.dial(ctx, failFast) }, func() { t.dialed(d, c, err, ctx.Err() != nil) }, cancel)
}

// dialed gives a new connection to the first request that waits for it, or an error to all of them.
func (t *Transport) dialed(d *dialing, c *conn, err *Error, canceled bool) {
	result := dialNone // also for a request that has joined just as the last one left
	if err != nil && !canceled {
		result = classifyDial(err)
	}
	refused := result == dialRefused || result == dialRejected
	// A stopping server completes the handshakes that it has begun, but serves no request after them.
	beforeGoAway := d.began.Before(t.http2.LastGoAway())
	t.mu.Lock()
	q := &t.queue
	q.dials = slices.DeleteFunc(q.dials, func(other *dialing) bool { return other == d })
	if !canceled {
		q.lastDialFailed = err != nil
	}
	if err == nil {
		q.lastConnected = time.Now()
	}
	if refused {
		t.setLimit()
	}
	for _, w := range q.waiters {
		if w.dialing != d {
			continue
		}
		if beforeGoAway && w.http2Write() {
			w.endDial(nil, result, err)
		} else {
			w.endDial(c, result, err)
			c = nil
		}
	}
	if i := slices.IndexFunc(q.waiters, (*waiter).needsNew); c != nil && i >= 0 && !beforeGoAway {
		q.waiters[i].endDial(c, result, nil)
		c = nil
	}
	t.mu.Unlock()
	if c != nil {
		t.putNew(c)
	}
	if refused {
		t.o.OnRefused()
	}
}

// putNew puts a connection into the pool that no request has needed.
func (t *Transport) putNew(c *conn) {
	c.limitSilence()
	t.put(c, true)
}
