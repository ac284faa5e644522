package h2client

import (
	"context"
	"errors"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var (
	// ErrRequest is in the chain of the error of a request that cannot be sent.
	ErrRequest = errors.New("invalid request")
	// ErrRefused says that the server has refused a request several times, without
	// processing it.
	ErrRefused = errors.New("the server refuses new HTTP/2 streams")

	errFull = errors.New("the connection has as many streams as the server allows")
)

// maxRefusals is how often a request is refused before it fails.
const maxRefusals = 5

// Transport sends requests to one server. It is safe for concurrent use.
type Transport struct {
	connect  func(context.Context) (net.Conn, error)
	evidence silence.Source

	mu      sync.Mutex
	conns   []*conn // guarded by mu; replaced, never changed
	dialing *dial   // guarded by mu; nil: no connection is being opened
	closed  bool    // guarded by mu
}

// dial is a connection that is being opened, for all requests that need one.
type dial struct {
	began   time.Time
	cancel  context.CancelFunc
	waiting int           // requests; guarded by Transport.mu
	done    chan struct{} // closed when conn and err are set
	conn    *conn
	err     error
}

// isFromOutage reports whether the dial began long before the server answered again. It may be
// waiting at a dead address.
func (d *dial) isFromOutage(e silence.Evidence) bool {
	return e.AnsweringSince.Sub(d.began) >= e.Allow(silence.QuickDial)
}

// New returns a Transport without connections. connect opens one on which the
// server expects HTTP/2, and has to limit the time for that. evidence decides how long
// a ping may stay unanswered.
func New(connect func(context.Context) (net.Conn, error), evidence silence.Source) *Transport {
	return &Transport{connect: connect, evidence: evidence}
}

// Do sends a request, and returns as soon as the response's header is there. The
// response's body is a [*Body]. When ctx ends, so does the stream, with ctx's cause.
// An error of the Transport's connect func is returned as it is.
func (t *Transport) Do(ctx context.Context, r *Request) (*http.Response, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	for range maxRefusals {
		var resp *http.Response
		b, err := t.open(ctx, r)
		if err == nil {
			resp, err = b.response(r)
		}
		if !errors.Is(err, ErrRefused) {
			return resp, err
		}
	}
	return nil, ErrRefused
}

// Ready reports whether an open connection can take a request with a body of that size.
func (t *Transport) Ready(body int) bool { return t.next(body) != nil }

// next returns the open connection that would take such a request, or nil.
func (t *Transport) next(body int) (overdue *conn) {
	for _, c := range t.connections() {
		room := c.takes(body)
		if room && c.overdue() == nil {
			return c
		}
		if room {
			overdue = c
		}
	}
	return overdue
}

// Answers reports whether an open connection can take a request with a body of that size, and has
// received anything after a time. If it has not, it sends a ping, and waits for the answer for up to
// the given time.
func (t *Transport) Answers(ctx context.Context, body int, since time.Time, wait time.Duration) bool {
	c := t.next(body)
	if c == nil {
		return false
	}
	heard, news := c.heard(since)
	if news == nil || wait <= 0 {
		return heard
	}
	select {
	case <-news:
	case <-time.After(wait):
	case <-ctx.Done():
	}
	heard, _ = c.heard(since)
	return heard
}

// HealthySince returns when the next request's connection was dialled, if its pings are current and
// this machine still has the same source address for the server.
func (t *Transport) HealthySince() (dialed time.Time, ok bool) {
	if c := t.next(0); c != nil && c.healthy() {
		return c.dialed, true
	}
	return time.Time{}, false
}

// Heard reports whether the server has sent anything after a time. If not, it gets a ping, so that
// a later call can tell.
func (t *Transport) Heard(since time.Time) bool {
	return slices.ContainsFunc(t.connections(), func(c *conn) bool {
		heard, _ := c.heard(since)
		return heard
	})
}

// Keep keeps a connection open as if a request had just ended on it. If there is none, Keep opens
// one in the background.
func (t *Transport) Keep() {
	for _, c := range t.connections() {
		c.mu.Lock()
		usable := !c.noNewStreams
		c.lastUsed = time.Now()
		c.mu.Unlock()
		if usable && c.overdue() == nil {
			return
		}
	}
	evidence := t.evidence()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.beginDial(evidence)
	}
}

// open begins a stream on the oldest connection that has room, or on a new one. A connection whose
// ping is overdue may be dead. It is used if it answers before a new one is made, or if none can be.
func (t *Transport) open(ctx context.Context, r *Request) (*Body, error) {
	for ctx.Err() == nil {
		conns := t.connections()
		var answered <-chan struct{}
		for _, c := range conns {
			if news := c.overdue(); news != nil {
				answered = news
			} else if b, err := c.open(ctx, r); !errors.Is(err, errFull) && !errors.Is(err, ErrRefused) {
				return b, err
			}
		}
		if d := t.join(conns); d != nil {
			if b, err := t.await(ctx, d, r, answered); !errors.Is(err, errFull) {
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

var connecting = guard.At("watch connection")

// join returns the dial under way, or begins one. It returns nil if the connections
// are no longer those that were tried.
func (t *Transport) join(tried []*conn) *dial {
	evidence := t.evidence()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !slices.Equal(t.conns, tried) {
		return nil
	}
	t.beginDial(evidence)
	t.dialing.waiting++
	return t.dialing
}

// beginDial begins a dial, unless one is under way. A dial outlives its requests: at a slow
// server, later requests can use the connection. Only a dial from an outage is replaced. mu is held.
func (t *Transport) beginDial(e silence.Evidence) {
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
	connecting.Go(func() { d.conn, d.err = t.dial(ctx) }, func() { t.dialed(d) })
}

// dial returns a connection of which the server's limits are known.
func (t *Transport) dial(ctx context.Context) (*conn, error) {
	socket, err := t.connect(ctx)
	if err != nil {
		return nil, err
	}
	c := newConn(socket, t.evidence, t.prune)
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
	defer close(d.done)
	d.cancel()
	t.mu.Lock()
	wanted := t.dialing == d || d.waiting > 0
	if t.dialing == d {
		t.dialing = nil
	}
	if wanted && d.err == nil && !d.conn.ended.Load() {
		d.conn.dialed = d.began
		t.conns = append(slices.Clone(t.conns), d.conn)
	}
	t.mu.Unlock()
	if !wanted && d.err == nil {
		d.conn.close(errIdle)
	}
}

// await begins a stream on the connection of a dial that the request has joined. After errFull, the
// caller looks again.
func (t *Transport) await(ctx context.Context, d *dial, r *Request, answered <-chan struct{}) (*Body, error) {
	defer func() {
		t.mu.Lock()
		d.waiting--
		last, replaced := t.closed && d.waiting == 0, t.dialing != d && d.waiting == 0
		t.mu.Unlock()
		if replaced {
			d.cancel()
		}
		if last {
			t.CloseIdle()
		}
	}()
	if err := t.awaitDial(ctx, d, answered); err != nil {
		return nil, err
	}
	if d.err == nil {
		return d.conn.open(ctx, r)
	}
	if c := t.next(len(r.Payload)); c != nil && !r.Write && !t.evidence().Alternative {
		return c.open(ctx, r)
	}
	return nil, d.err
}

// recheck is how often a request that waits for a dial looks at the evidence.
const recheck = 500 * time.Millisecond

// awaitDial returns nil when the dial has ended, and errFull if there is a better way.
func (t *Transport) awaitDial(ctx context.Context, d *dial, answered <-chan struct{}) error {
	tick := time.NewTicker(recheck)
	defer tick.Stop()
	for {
		select {
		case <-d.done:
			return nil
		case <-answered:
			return errFull
		case <-tick.C:
			if d.isFromOutage(t.evidence()) {
				return errFull
			}
		case <-ctx.Done():
			return context.Cause(ctx)
		}
	}
}

// prune forgets the connections that have ended.
func (t *Transport) prune() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.conns = slices.DeleteFunc(slices.Clone(t.conns), func(c *conn) bool { return c.ended.Load() })
}

// CloseIdle closes the connections that have no stream, and gives up a dial for
// which no request waits.
func (t *Transport) CloseIdle() {
	t.mu.Lock()
	conns, closed, d := t.conns, t.closed, t.dialing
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

// Drain lets the open connections finish their streams. Later requests get a new connection.
func (t *Transport) Drain() {
	for _, c := range t.connections() {
		c.drain()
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
