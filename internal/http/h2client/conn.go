package h2client

import (
	"bytes"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// connWindow is given back as bytes arrive, not as they are read: it never stops
	// a stream.
	connWindow = 1 << 30
	// maxStreams is how many streams a connection has if the server allows more.
	maxStreams = 1000
	// maxHeaderBytes limits the fields of a response, with its interim responses.
	maxHeaderBytes = 1 << 20
	// frameSize, tableSize and firstWindow are the protocol's defaults.
	frameSize   = 16 << 10
	tableSize   = 4 << 10
	firstWindow = 64<<10 - 1

	// idleTimeout is a little longer than the 90 s for which client-go keeps a connection.
	idleTimeout = 95 * time.Second
)

var (
	errIdle        = errors.New("the HTTP/2 connection is no longer needed")
	errPingTimeout = errors.New("the HTTP/2 connection is lost: the server does not answer a ping")
)

// conn is one connection.
type conn struct {
	socket    net.Conn
	dialed    time.Time // when its dial began
	opened    time.Time
	evidence  silence.Source
	handshake chan error  // gets nil with the server's first settings, and the cause of the end
	forget    func()      // is called after the end
	ended     atomic.Bool // set under mu

	// mu guards the rest, and the connection's streams. It is released with
	// [conn.unlock].
	mu           sync.Mutex
	callbacks    []func() // unlock calls them after it releases mu
	streams      map[uint32]*Body
	nextID       uint32
	taken        uint32 // bytes of the connection's window that were not given back
	noNewStreams bool   // the connection takes no new stream
	retired      bool   // the connection ends with its last stream

	gotSettings bool // the server has sent its settings
	maxStreams  uint32
	maxHeader   uint32
	sendWindow  int // bytes of requests' bodies that the server accepts now
	bodyWindow  int // bytes that it accepts of one body

	framer  *http2.Framer // writes to out, which cannot fail
	out     bytes.Buffer
	replies int // frames in out that the server has caused
	writing bool
	encoder *hpack.Encoder // writes to block
	block   bytes.Buffer

	timer     *time.Timer   // calls check
	lastFrame time.Time     // the last frame
	lastUsed  time.Time     // the end of the last stream, or the last call of [Transport.Keep]
	pinged    time.Time     // the ping since the last frame; zero: there is none
	resting   bool          // pings are rare, and timer may be far off
	trusted   time.Time     // see [conn.rouse]; zero once that time is over
	news      chan struct{} // closed by the next frame and at the end; nil: nobody waits for that
}

var (
	reading  = guard.At("watch connection's reader")
	checking = guard.At("watch connection's pings")
)

func newConn(socket net.Conn, evidence silence.Source, forget func()) *conn {
	now := time.Now()
	c := &conn{
		socket: socket, opened: now, evidence: evidence, handshake: make(chan error, 2), forget: forget,
		streams: make(map[uint32]*Body), nextID: 1,
		maxStreams: maxStreams, maxHeader: math.MaxUint32, sendWindow: firstWindow, bodyWindow: firstWindow,
		lastFrame: now, lastUsed: now,
	}
	c.framer, c.encoder = http2.NewFramer(&c.out, nil), hpack.NewEncoder(&c.block)
	c.mu.Lock()
	defer c.unlock()
	c.out.WriteString(http2.ClientPreface)
	_ = c.framer.WriteSettings(
		http2.Setting{ID: http2.SettingEnablePush},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: streamWindow},
		http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: maxHeaderBytes},
	)
	_ = c.framer.WriteWindowUpdate(0, connWindow)
	c.timer = checking.After(silence.PingAfter, c.check)
	err := guard.ErrPanicked
	reading.Go(func() { err = c.read() }, func() { c.close(err) })
	return c
}

// unlock releases mu, has new frames written, and calls the funcs that are due.
func (c *conn) unlock() {
	c.flush()
	var room [1]func() // an event allocates nothing
	callbacks := append(room[:0], c.callbacks...)
	clear(c.callbacks)
	c.callbacks = c.callbacks[:0]
	c.mu.Unlock()
	callAll(callbacks)
}

// callAll calls each func, even if one before it panics.
func callAll(funcs []func()) {
	if len(funcs) > 0 {
		defer callAll(funcs[1:])
		funcs[0]()
	}
}

// check pings a silent server, and ends a connection that is lost or not used.
func (c *conn) check() {
	evidence := c.evidence()
	c.mu.Lock()
	defer c.unlock()
	c.endTrust()
	pingAfter := silence.PingAfter
	if c.resting = evidence.Resting && len(c.streams) == 0; c.resting {
		pingAfter = silence.RestingPingAfter
	}
	switch quiet := time.Since(c.lastFrame); {
	case c.ended.Load():
	case !c.pinged.IsZero():
		// An idle proxy pings late, which must not extend the limit.
		if wait := min(evidence.PingWait(c.pinged), silence.Limit-quiet); wait > 0 {
			c.timer.Reset(wait)
		} else {
			c.giveUp()
		}
	case len(c.streams) == 0 && time.Since(c.lastUsed) >= idleTimeout:
		c.end(errIdle)
	case quiet < pingAfter:
		c.timer.Reset(pingAfter - quiet)
	default:
		c.ping()
	}
}

// giveUp ends the streams of a connection whose ping is late, so that they can continue on another.
// Writes cannot, so they wait for as long as they would with client-go. mu is held.
func (c *conn) giveUp() {
	left := time.Until(c.lastFrame.Add(silence.Limit))
	if left <= 0 || len(c.streams) == 0 {
		c.end(errPingTimeout)
		return
	}
	c.noNewStreams, c.retired = true, true
	c.timer.Reset(left)
	for _, b := range c.streams {
		if !b.write {
			b.reset(http2.ErrCodeCancel, errPingTimeout)
		}
	}
}

// heard reports whether a frame has arrived after a time. If not, the server gets a ping, and news
// is closed when it is worth asking again.
func (c *conn) heard(since time.Time) (heard bool, news <-chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.resting {
		c.rouse()
	}
	if c.lastFrame.After(since) || c.trusted.Add(-silence.PingOverdue).After(since) || c.ended.Load() {
		return !c.ended.Load(), nil
	}
	if c.pinged.IsZero() {
		c.ping()
		c.flush()
	}
	if c.news == nil {
		c.news = make(chan struct{})
	}
	return false, c.news
}

// overdue returns nil unless the answer to a ping is late. The channel is that of [conn.heard].
func (c *conn) overdue() <-chan struct{} {
	_, news := c.heard(time.Now().Add(-silence.PingOverdue))
	return news
}

// healthy reports whether the pings are current, and the connection's source address is still in use.
func (c *conn) healthy() bool {
	c.mu.Lock()
	last := c.lastFrame
	c.mu.Unlock()
	quiet := max(time.Since(last), time.Since(last.Round(0))) // only the wall clock counts a laptop's sleep
	return quiet < silence.PingOverdue && silence.SourceUnchanged(c.socket)
}

// announce wakes those that wait for a frame. mu is held.
func (c *conn) announce() {
	if c.news != nil {
		close(c.news)
		c.news = nil
	}
}

// ping asks the server for a sign of life. An early ping does not shorten the time for which the
// server may be silent. mu is held.
func (c *conn) ping() {
	c.pinged = c.lastFrame.Add(max(silence.PingAfter, time.Since(c.lastFrame)))
	_ = c.framer.WritePing(false, [8]byte{})
	c.timer.Reset(silence.PingAfter)
}

// closeIdle ends the connection if it has no stream; with retire, also as soon as
// it has none.
func (c *conn) closeIdle(retire bool) {
	c.mu.Lock()
	idle := len(c.streams) == 0
	c.retired, c.noNewStreams = c.retired || retire, c.noNewStreams || idle
	c.mu.Unlock()
	if idle {
		c.closeSocket() // the reader does the rest: the caller may hold a lock
	}
}

// drain keeps new streams off the connection, and has it end with its last one.
func (c *conn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.noNewStreams, c.retired = true, true
}

func (c *conn) close(cause error) {
	c.mu.Lock()
	defer c.unlock()
	c.end(cause)
}

// end ends the connection and its streams. mu is held.
func (c *conn) end(cause error) {
	if c.ended.Swap(true) {
		return
	}
	c.noNewStreams = true
	c.timer.Stop()
	c.announce()
	c.handshake <- cause
	c.callbacks = append(c.callbacks, c.forget, c.closeSocket)
	for _, b := range c.streams {
		b.end(cause)
	}
}

// closeSocket bypasses TLS, which would wait for a server that does not read.
func (c *conn) closeSocket() { c.belowTLS().Close() }

// hungUp reports whether the server has closed the connection, which the reader may not have seen yet.
func (c *conn) hungUp() bool {
	socket, ok := c.belowTLS().(interface{ HungUp() bool })
	return ok && socket.HungUp()
}

func (c *conn) belowTLS() net.Conn {
	if secure, ok := c.socket.(*tls.Conn); ok {
		return secure.NetConn()
	}
	return c.socket
}
