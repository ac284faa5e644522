package h2server

import (
	"context"
	"crypto/tls"
	"net"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// violation is why a client's connection is closed at once.
type violation string

func (v violation) Error() string { return string(v) }

const (
	errSlowHead     violation = "a request's head did not arrive in time"
	errLargeHead    violation = "a request's head is too large"
	errBrokenHead   violation = "a request's head is interrupted by another frame"
	errUnidentified violation = "the client was not identified in time"
	errFlood        violation = "an unauthenticated client sent too many frames"
	errNotReading   violation = "the client does not read, so that a stream cannot be reset"
)

// conn is a client's connection as net/http sees it, and the handler of its requests.
type conn struct {
	net.Conn // secure, without the methods by which net/http would recognise TLS
	secure   Conn
	tls      tls.ConnectionState
	options  *Options
	ctx      context.Context
	cut      context.CancelCauseFunc

	in      inbound
	out     outbound
	streams streams
	pace    pace

	headTimer, strangerTimer *time.Timer // they cut the connection

	started      *event // net/http has written its first frame
	requested    *event // the first head is complete
	pastFirst    *event // the first request is over, or a second one has come
	identified   *event
	leaving      *event // the connection is to take no new requests
	acknowledged *event // the client knows that, or is not waited for
	refusing     *event // net/http has sent its GOAWAY, and ignores new requests

	mu       sync.Mutex
	handlers int         // guarded by mu
	idle     *time.Timer // runs while there is no handler; changed under mu
}

func newConn(ctx context.Context, o *Options, nc Conn, heads Heads) *conn {
	c := &conn{
		Conn: nc, secure: nc, tls: nc.ConnectionState(), options: o,
		in:      inbound{heads: heads, unread: prefaceLength},
		out:     outbound{turn: make(chan struct{}, 1)},
		streams: streams{open: make(map[uint32]struct{}), fewer: make(chan struct{}, 1)},
		started: newEvent(), requested: newEvent(), pastFirst: newEvent(), identified: newEvent(),
		leaving: newEvent(), acknowledged: newEvent(), refusing: newEvent(),
		idle: time.NewTimer(o.IdleTimeout),
	}
	c.ctx, c.cut = context.WithCancelCause(ctx)
	c.headTimer, c.strangerTimer = c.cutAfter(o.HeadTimeout, errSlowHead), c.cutAfter(strangerTime, errUnidentified)
	return c
}

var (
	timing  = guard.At("HTTP/2 client's deadline")
	framing = guard.At("HTTP/2 client's frames")
)

func (c *conn) cutAfter(d time.Duration, why violation) *time.Timer {
	return timing.After(d, func() { c.cut(why) })
}

// Read and Write are called on goroutines of net/http.
func (c *conn) Read(p []byte) (n int, err error) {
	if !framing.Do(func() { n, err = c.read(p) }) {
		err = guard.ErrPanicked
	}
	if err != nil {
		c.cut(err)
	}
	return n, err
}

func (c *conn) Write(p []byte) (n int, err error) {
	if !framing.Do(func() { n, err = c.write(p) }) {
		err = guard.ErrPanicked
	}
	return n, err
}

// Close leaves the connection itself open: see linger.
func (c *conn) Close() error {
	c.cut(nil)
	return nil
}

func (c *conn) end() {
	c.cut(nil)
	c.headTimer.Stop()
	c.strangerTimer.Stop()
}

// count changes the number of handlers. If none is left, the idle timer gets so much time.
func (c *conn) count(handlers int, idle time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handlers += handlers; c.handlers == 0 {
		c.idle.Reset(idle)
	} else {
		c.idle.Stop()
	}
}

// await returns when done is closed, the time is over, or the connection is.
func (c *conn) await(done <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-c.ctx.Done():
	}
}
