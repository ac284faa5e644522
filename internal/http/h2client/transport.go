package h2client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var (
	// ErrRequest is in the chain of the error of a request that cannot be sent.
	ErrRequest = errors.New("invalid request")
	// ErrRefused says that a request may be sent again. For a write, it means that the server has reported
	// it as unprocessed, with GOAWAY or REFUSED_STREAM (RFC 9113, section 8.7), or that it was never sent.
	ErrRefused = errors.New("the server refuses new HTTP/2 streams")

	errFull = errors.New("the connection has as many streams as the server allows")
)

// maxRefusals is how often a request is refused before it fails.
const maxRefusals = 5

// Transport sends requests to one server. It is safe for concurrent use.
type Transport struct {
	// OnLost, if set before the first use, is called when a ping times out although the server responds to
	// its probes. No lock is held.
	OnLost func()

	connect    func(context.Context) (net.Conn, error)
	healthData silence.Source

	lastGoAway   atomic.Pointer[time.Time]
	short        atomic.Int32         // the sum of conn.short
	preferred    atomic.Pointer[conn] // the connection of the latest short request
	replacements ReplaceLimit

	mu         sync.Mutex // guards the rest
	conns      []*conn    // replaced, never changed
	dialing    *dial      // nil if no connection is being opened
	dialFailed time.Time
	changed    chan struct{} // see [State.Changed]
	closed     bool
}

// dial is a connection that is being opened, for all requests that need one.
type dial struct {
	began    time.Time
	cancel   context.CancelFunc
	waiting  int           // requests; guarded by Transport.mu
	replaces *conn         // nil, or the connection to retire if the dial succeeds; guarded by Transport.mu
	done     chan struct{} // closed when conn and err are set
	conn     *conn
	err      error
}

// isFromOutage reports whether the dial began long before the server responded again. It may be waiting at a
// dead address.
func (d *dial) isFromOutage(e silence.HealthData) bool {
	return e.AnsweringSince.Sub(d.began) >= e.Allow(silence.QuickDial)
}

// New returns a Transport without connections. connect opens one on which the server expects HTTP/2, and has
// to limit the time for that. evidence decides how long to wait for a ping's acknowledgement.
func New(connect func(context.Context) (net.Conn, error), healthData silence.Source) *Transport {
	return &Transport{connect: connect, healthData: healthData, changed: make(chan struct{})}
}

// Do sends a request over any connection, and returns as soon as the response's header is there. The
// response's body is a [*Body]. When ctx ends, so does the stream, with ctx's cause.
// An error of the Transport's connect func is returned as it is.
func (t *Transport) Do(ctx context.Context, r *Request) (*http.Response, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	for range maxRefusals {
		if resp, err := t.try(ctx, r); !errors.Is(err, ErrRefused) {
			return resp, err
		}
	}
	return nil, ErrRefused
}

// try sends a request once.
func (t *Transport) try(ctx context.Context, r *Request) (resp *http.Response, _ error) {
	b, err := t.open(ctx, r)
	if err != nil {
		return nil, err
	}
	defer func() {
		if resp == nil {
			_ = b.Close() // never fails
		}
	}()
	return b.Response(r.HeaderTimeout, r.Interim)
}

// Ready reports whether an open connection has room for another stream.
func (t *Transport) Ready() bool { return t.State(time.Now()).Liveness != None }

// Keep keeps a connection open as if a request had just ended on it. If there is none, Keep opens
// one in the background.
func (t *Transport) Keep() {
	for _, c := range t.connections() {
		c.mu.Lock()
		usable := !c.noNewStreams
		c.lastUsed = time.Now()
		c.mu.Unlock()
		if usable && !c.overdue() {
			return
		}
	}
	t.Dial()
}

// Dial opens a connection in the background, unless a dial is under way or the Transport is closed.
func (t *Transport) Dial() {
	healthData := t.healthData()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.beginDial(healthData)
	}
}

// open begins a stream on the oldest connection that has room, or on a new one. A connection whose ping is
// overdue may be dead. It is used if the ping is acknowledged before a new connection is ready, or if the
// dial fails.
func (t *Transport) open(ctx context.Context, r *Request) (*Body, error) {
	t.awaitReplacement(ctx)
	for ctx.Err() == nil {
		t.mu.Lock()
		conns := t.conns
		changed := t.changed
		t.mu.Unlock()
		var responded <-chan struct{}
		for _, c := range conns {
			if c.overdue() {
				responded = changed
			} else if b, err := c.open(ctx, r); !errors.Is(err, errFull) && !errors.Is(err, ErrRefused) {
				return b, err
			}
		}
		if d := t.join(conns); d != nil {
			if b, err := t.await(ctx, d, r, responded); !errors.Is(err, errFull) {
				return b, err
			}
		}
	}
	return nil, context.Cause(ctx)
}

func (t *Transport) connections() []*conn {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.conns
}

var dialGuard = guard.At("watch connection")

// join returns the dial under way, or begins one. It returns nil if the connections
// are no longer those that were tried.
func (t *Transport) join(tried []*conn) *dial {
	healthData := t.healthData()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Equal(t.conns, tried) {
		return nil
	}
	t.beginDial(healthData)
	t.dialing.waiting++
	return t.dialing
}

// beginDial begins a dial, unless one is under way. A dial outlives its requests: at a slow
// server, later requests can use the connection. Only a dial from an outage is replaced. mu is held.
func (t *Transport) beginDial(e silence.HealthData) {
	if old := t.dialing; old != nil {
		if !old.isFromOutage(e) {
			return
		}
		if old.waiting == 0 {
			old.cancel()
		}
	}
	ctx, cancel := context.WithCancel(context.Background())
	d := &dial{began: time.Now(), cancel: cancel, done: make(chan struct{}), err: guard.ErrPanicked}
	t.dialing = d
	dialGuard.Go(func() { d.conn, d.err = t.dial(ctx) }, func() { t.dialed(d) })
}

// dial opens a connection and waits for the server's SETTINGS.
func (t *Transport) dial(ctx context.Context) (*conn, error) {
	socket, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	c := newConn(t, socket)
	select {
	case err = <-c.handshake:
	case <-ctx.Done():
		err = ctx.Err()
		c.close(err)
	}
	return c, err
}

// dialed hands the result of a dial to its requests.
func (t *Transport) dialed(d *dial) {
	defer t.notify()
	defer close(d.done)
	d.cancel()
	t.mu.Lock()
	wanted := t.dialing == d || d.waiting > 0
	if t.dialing == d {
		t.dialing = nil
	}
	if wanted && d.err != nil {
		t.dialFailed = time.Now()
	}
	added := wanted && d.err == nil && !d.conn.ended.Load()
	replacement := d.replaces != nil
	if added {
		d.conn.dialed = d.began
		t.conns = append(slices.Clone(t.conns), d.conn)
	}
	t.mu.Unlock()
	if added {
		t.retire(d.conn, replacement)
	}
	if !wanted && d.err == nil {
		d.conn.close(errIdle)
	}
}

// await begins a stream on the connection of a dial that the request has joined. After errFull, the
// caller looks again.
func (t *Transport) await(ctx context.Context, d *dial, r *Request, responded <-chan struct{}) (*Body, error) {
	defer func() {
		t.mu.Lock()
		d.waiting--
		last := t.closed && d.waiting == 0
		replaced := t.dialing != d && d.waiting == 0
		t.mu.Unlock()
		if replaced {
			d.cancel()
		}
		if last {
			t.CloseIdle()
		}
	}()
	if err := t.awaitDial(ctx, d, responded); err != nil {
		return nil, err
	}
	if d.err == nil {
		return d.conn.open(ctx, r)
	}
	if s := t.State(time.Now()); s.Liveness != None && !r.Write && !t.healthData().Alternative {
		return s.Conn.c.open(ctx, r)
	}
	return nil, d.err
}

// recheck is how often a request that waits for a dial checks the server's health.
const recheck = 500 * time.Millisecond

// awaitDial returns nil when the dial has ended, and errFull if there is a better way.
func (t *Transport) awaitDial(ctx context.Context, d *dial, responded <-chan struct{}) error {
	tick := time.NewTicker(recheck)
	defer tick.Stop()
	for {
		select {
		case <-d.done:
			return nil
		case <-responded:
			select {
			case <-d.done: // the end of the dial closes both channels
				return nil
			default:
				return errFull
			}
		case <-tick.C:
			if d.isFromOutage(t.healthData()) {
				return errFull
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// notify closes [State.Changed].
func (t *Transport) notify() {
	t.mu.Lock()
	defer t.mu.Unlock()
	close(t.changed)
	t.changed = make(chan struct{})
}

// prune forgets the connections that have ended.
func (t *Transport) prune() {
	defer t.notify()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conns = slices.DeleteFunc(slices.Clone(t.conns), func(c *conn) bool { return c.ended.Load() })
}

// CloseIdle closes the connections that have no stream, and gives up a dial for
// which no request waits.
func (t *Transport) CloseIdle() {
	t.mu.Lock()
	conns := t.conns
	closed := t.closed
	d := t.dialing
	unwanted := d != nil && d.waiting == 0
	if unwanted {
		t.dialing = nil
	}
	t.mu.Unlock()
	if unwanted {
		d.cancel()
	}
	for _, c := range conns {
		c.closeIdle(closed)
	}
}

// Drain ends the short requests with cause, and lets the open connections finish their other streams. Later
// requests get a new connection.
func (t *Transport) Drain(cause error) {
	for _, c := range t.connections() {
		c.drain()
		c.resetShort(cause)
	}
	t.CloseIdle()
}

// CloseAt closes the connections whose remote address is the given IP:port, with their streams.
func (t *Transport) CloseAt(address string) {
	for _, c := range t.connections() {
		if c.socket.RemoteAddr().String() == address {
			c.drain()
			c.closeSocket() // the reader does the rest: the caller may hold a lock
		}
	}
}

// Close retires the Transport: from now on, a connection is closed as soon as it
// has no stream. Requests can still be sent.
func (t *Transport) Close() {
	t.mu.Lock()
	t.closed = true
	t.mu.Unlock()
	t.CloseIdle()
}
