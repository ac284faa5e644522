package h2client

import (
	"container/list"
	"crypto/tls"
	"errors"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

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

var errIdle = errors.New("the HTTP/2 connection is no longer needed")

// conn is one connection.
type conn struct {
	t         *Transport
	socket    net.Conn
	dialed    time.Time // when its dial began
	opened    time.Time
	handshake chan error                  // gets nil with the server's first settings, and the cause of the end
	echoes    atomic.Bool                 // see [Conn.Echoes]
	ended     atomic.Bool                 // set under mu
	source    atomic.Pointer[sourceCheck] // the latest; nil before the first

	// mu guards the rest, and the connection's streams. It is released with
	// [conn.unlock].
	mu            sync.Mutex
	callbacks     []func() // unlock calls them after it releases mu
	streams       map[uint32]*Body
	downloads     map[uint32]*Body // the streams that [conn.downloading] has to look at
	uploads       []*Body          // the streams with an unfinished request body; the first one is served next
	short         int              // how many streams have the field inFlight set
	lastResponded uint32           // the stream that has last got its headers, with no upload under way
	nextID        uint32
	taken         uint32 // bytes of the connection's window that were not given back
	noNewStreams  bool   // the connection takes no new stream
	drained       bool   // [conn.drain] has caused that, and not the server
	gotGoAway     bool
	retired       bool // the connection ends with its last stream

	gotSettings   bool // the server has sent its settings
	maxStreams    uint32
	maxFrame      int // the size of the DATA frames that are sent
	maxHeader     uint32
	sendWindow    int // bytes of requests' bodies that the server accepts now
	initialWindow int // bytes that it accepts of a new stream

	framer  *http2.Framer // writes to out, which cannot fail
	out     frameQueue
	replies int // frames in out that the server has caused
	writing bool
	block   headerBlock // of the latest request; its memory is used again

	active      list.List // the active streams, by [window.reviewAt]
	reviewAlarm *alarm
	headerAlarm *alarm

	timer       *time.Timer // calls check
	lastFrame   time.Time   // the last frame
	lastUsed    time.Time   // the end of the last stream, or the last call of [Transport.Keep]
	pingSent    time.Time   // when the unacknowledged ping was sent; zero if there is none
	timeoutFrom time.Time   // the start of a ping's timeout; zero once any frame has arrived
	needsAck    bool        // see [Transport.RequirePing]
	idleMode    bool        // pings are rare, and timer may be far off
	waking      bool        // nothing has arrived since [conn.wake], and wakeTimeout has not passed
}

var (
	readerGuard = guard.At("watch connection's reader")
	pingGuard   = guard.At("watch connection's pings")
)

func newConn(t *Transport, socket net.Conn) *conn {
	now := time.Now()
	c := &conn{
		t: t, socket: socket, opened: now, handshake: make(chan error, 2),
		streams: make(map[uint32]*Body), downloads: make(map[uint32]*Body), nextID: 1,
		maxStreams: maxStreams, maxHeader: math.MaxUint32, sendWindow: firstWindow, initialWindow: firstWindow,
		maxFrame: frameSize, lastFrame: now, lastUsed: now,
	}
	c.framer = http2.NewFramer(&c.out, nil)
	c.reviewAlarm = c.newAlarm(windowGuard, c.reviewWindows)
	c.headerAlarm = c.newAlarm(headerTimeoutGuard, c.wakeLateRequests)
	c.mu.Lock()
	defer c.unlock()
	_, _ = c.out.Write([]byte(http2.ClientPreface))
	_ = c.framer.WriteSettings(
		http2.Setting{ID: http2.SettingEnablePush},
		http2.Setting{ID: http2.SettingInitialWindowSize, Val: streamWindow},
		http2.Setting{ID: http2.SettingMaxHeaderListSize, Val: maxHeaderBytes},
	)
	_ = c.framer.WriteWindowUpdate(0, connWindow)
	c.timer = pingGuard.After(silence.PingAfter, c.check)
	err := guard.ErrPanicked
	readerGuard.Go(func() { err = c.read() }, func() { c.close(err) })
	return c
}

// unlock releases mu, flushes queued frames, and runs pending callbacks.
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

// closeIdle closes the connection if it has no stream. With retire, a busy one closes after its last stream.
func (c *conn) closeIdle(retire bool) {
	c.mu.Lock()
	idle := len(c.streams) == 0
	c.retired = c.retired || retire
	c.noNewStreams = c.noNewStreams || idle
	c.mu.Unlock()
	if idle {
		c.closeSocket() // the reader does the rest: the caller may hold a lock
	}
}

// drain keeps new streams off the connection, and has it end with its last one.
func (c *conn) drain() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.drained = c.drained || !c.noNewStreams
	c.noNewStreams = true
	c.retired = true
}

// resetShort ends the streams of short requests.
func (c *conn) resetShort(cause error) {
	c.mu.Lock()
	defer c.unlock()
	for _, b := range c.streams {
		if b.short {
			b.reset(http2.ErrCodeCancel, cause)
		}
	}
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
	c.headerAlarm.timer.Stop()
	c.handshake <- cause
	c.callbacks = append(c.callbacks, c.t.prune, c.closeSocket)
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
