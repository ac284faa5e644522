package h1

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Transport sends requests to one upstream. It is safe for concurrent use.
type Transport struct {
	o Options

	mu         sync.Mutex
	conns      map[*conn]struct{} // all that are open, also upgraded ones
	idle       []*conn            // a stack: the last used is used first
	idleTimer  *time.Timer        // calls sweep
	sweeping   bool               // idleTimer is running
	retired    bool               // Close was called
	generation uint64             // how often CloseConnections ran

	queue queue // the requests that wait for a connection

	echoes atomic.Bool // the upstream has sent back the field Request.Echo

	dials, reuses atomic.Uint64 // show tests how requests were sent
}

var sweeping = guard.At("idle connections")

// New returns a Transport. It opens nothing yet, and has no goroutine.
func New(o Options) *Transport {
	t := &Transport{o: o.withDefaults(), conns: make(map[*conn]struct{})}
	t.idleTimer = sweeping.After(time.Hour, t.sweep)
	t.idleTimer.Stop()
	return t
}

// Do sends r and returns as soon as the response's head is there. The
// response's Body is never nil; the connection is in use until the Body is
// read to its end or closed. Response.Request and Response.TLS are not set.
//
// When ctx ends, the connection is closed at once, also while the Body is
// read. The error is always an *Error.
func (t *Transport) Do(ctx context.Context, r *Request) (*http.Response, error) {
	resp, _, err := t.do(ctx, r, false)
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// Upgrade sends r, with its Connection and Upgrade fields, on a connection of
// its own. When the upstream answers 101, the connection is returned: it
// first reads what came after the head, CloseConnections cuts it, the caller
// closes it, and ctx has no part in it any more. Any other answer is a normal
// response, with a nil connection.
func (t *Transport) Upgrade(ctx context.Context, r *Request) (*http.Response, Upgraded, error) {
	resp, upgraded, err := t.do(ctx, r, true)
	if err != nil {
		return nil, nil, err
	}
	if upgraded == nil {
		return resp, nil, nil
	}
	return resp, upgraded, nil
}

// do runs one exchange.
func (t *Transport) do(ctx context.Context, r *Request, upgrade bool) (*http.Response, *upgradedConn, *Error) {
	x := &exchange{t: t, upgrade: upgrade, single: upgrade || r.Close}
	return x.run(ctx, r)
}

// Connect makes sure that the pool has a connection, which the next request will use.
func (t *Transport) Connect(ctx context.Context) error {
	c, err := t.checkout(ctx, &exchange{t: t}, new(Request), -1)
	if err != nil {
		return err
	}
	t.put(c, false)
	return nil
}

// checkout returns a pooled connection that is still good, or a new one. The header timeout is set
// on the connection. The error is errSpare if the request has to use the spare connection.
func (t *Transport) checkout(ctx context.Context, x *exchange, r *Request, timeout time.Duration) (*conn, *Error) {
	w := waiter{x: x, request: r, timeout: timeout, fresh: r.Fresh || x.upgrade}
	if r.Fresh {
		w.notBefore = time.Now()
	}
	if r.Write || r.HeaderTimeout < 0 { // a stream would wait for ever on a dead connection
		w.heard = time.Now().Add(-justNow)
	}
	c := w.reuse(t)
	if c == nil && w.trustPings(t.o.Spare) {
		c = w.reuse(t)
	}
	switch {
	case r.Write:
		return t.checkoutForWrite(ctx, w, c)
	case c != nil:
		return c, nil
	}
	return t.await(ctx, w)
}

// reuse returns a pooled connection that is still good and was in use after the time heard, with a
// deadline between soonest and latest from now; nil: there is none.
func (t *Transport) reuse(chosen uint64, heard time.Time, soonest, latest time.Duration) *conn {
	for {
		now := time.Now()
		c := t.pop(now, heard)
		if c == nil {
			return nil
		}
		c.sock.ignoreDeadline = false
		c.arm(now, soonest, latest)
		if c.stillIdle() {
			if c.recordEcho(chosen) {
				c.reused = true
				t.reuses.Add(1)
				return c
			}
			t.discard(c, false)
			return nil // the other idle connections may have carried the value as well
		}
		t.discard(c, false)
	}
}
