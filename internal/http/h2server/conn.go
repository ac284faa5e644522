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
	errSlowHeaders   violation = "the request headers did not arrive in time"
	errLargeHeaders  violation = "the request headers are too large"
	errBrokenHeaders violation = "the request headers are interrupted by another frame"
	errAuthTimeout   violation = "the client was not authenticated in time"
	errFlood         violation = "an unauthenticated client sent too many frames"
	errNotReading    violation = "the client does not read, so that a stream cannot be reset"
)

// conn is a client's connection as net/http sees it, and the handler of its requests.
type conn struct {
	net.Conn // the same connection as secure, without the methods by which net/http detects TLS
	secure   Conn
	tls      tls.ConnectionState
	options  *Options
	ctx      context.Context
	abort    context.CancelCauseFunc

	in           inbound
	out          outbound
	streams      streams
	frameLimiter frameLimiter

	headerTimer, authTimer *time.Timer // they abort the connection

	started      *event // net/http has written its first frame
	requested    *event // the first header block is complete
	pastFirst    *event // the first request is over, or a second one has come
	identified   *event
	closing      *event // the connection should accept no new requests
	acknowledged *event // the client has acknowledged the graceful GOAWAY, or need not do so
	goAwaySent   *event // net/http has sent its GOAWAY, and ignores new requests

	mu       sync.Mutex
	handlers int         // guarded by mu
	idle     *time.Timer // runs while there is no handler; changed under mu
}

func newConn(ctx context.Context, o *Options, nc Conn, heads Heads) *conn {
	c := &conn{
		Conn: nc, secure: nc, tls: nc.ConnectionState(), options: o,
		in:      inbound{lock: make(chan struct{}, 1), heads: heads, unread: prefaceLength},
		out:     outbound{lock: make(chan struct{}, 1), queue: writeQueue{filled: make(chan struct{}, 1)}},
		streams: streams{open: make(map[uint32]struct{}), ended: make(chan struct{}, 1)},
		started: newEvent(), requested: newEvent(), pastFirst: newEvent(), identified: newEvent(),
		closing: newEvent(), acknowledged: newEvent(), goAwaySent: newEvent(),
		idle: time.NewTimer(o.IdleTimeout),
	}
	c.ctx, c.abort = context.WithCancelCause(ctx)
	c.headerTimer = c.abortAfter(o.HeadTimeout, errSlowHeaders)
	c.authTimer = c.abortAfter(authTimeout, errAuthTimeout)
	return c
}

var (
	deadlineGuard = guard.At("HTTP/2 client's deadline")
	frameGuard    = guard.At("HTTP/2 client's frames")
)

func (c *conn) abortAfter(d time.Duration, why violation) *time.Timer {
	return deadlineGuard.After(d, func() { c.abort(why) })
}

// Read and Write are called on goroutines of net/http.
func (c *conn) Read(p []byte) (n int, err error) {
	c.in.lock <- struct{}{}
	defer func() { <-c.in.lock }()
	if !frameGuard.Do(func() { n, err = c.read(p) }) {
		err = guard.ErrPanicked
	}
	if err != nil {
		c.abort(err)
	}
	return n, err
}

func (c *conn) Write(p []byte) (_ int, err error) {
	if !frameGuard.Do(func() { err = c.write(p) }) {
		err = guard.ErrPanicked
	}
	if err != nil {
		return 0, err
	}
	return len(p), nil
}

// Close leaves the connection itself open: see linger.
func (c *conn) Close() error {
	c.abort(nil)
	return nil
}

func (c *conn) end() {
	c.abort(nil)
	c.headerTimer.Stop()
	c.authTimer.Stop()
}

// addHandlers changes the number of running handlers. If none is left, it resets the idle timer to idle.
func (c *conn) addHandlers(handlers int, idle time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.handlers += handlers; c.handlers == 0 {
		c.idle.Reset(idle)
	} else {
		c.idle.Stop()
	}
}

// await returns when done is closed, d has passed, or the connection has ended.
func (c *conn) await(done <-chan struct{}, d time.Duration) {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-done:
	case <-timer.C:
	case <-c.ctx.Done():
	}
}
