package h2client

import (
	"context"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Liveness says whether a connection is known to work. A higher value is better.
type Liveness uint8

const (
	// None means that no connection has room for another stream.
	None Liveness = iota
	// Stale means that the connection has to respond to a ping before it is used. A ping is overdue, this
	// machine's source address has changed, or [Transport.RequirePing] was called.
	Stale
	// Idle means that the connection has had few pings because of idle mode. A read may use it, and fails
	// with [ErrRefused] unless the connection responds within wakeTimeout.
	Idle
	// Live means that the connection's pings are current.
	Live
)

// Recently is how long received data alone shows that a connection works.
const Recently = time.Second

// State is a snapshot of a [Transport] and its best connection, for a caller that chooses between
// this and other connections. Times are zero for what has not happened.
type State struct {
	DialBegan  time.Time // the start of the dial that is under way
	DialFailed time.Time // when a dial last failed
	LastGoAway time.Time // when any connection last received a GOAWAY frame
	// Changed is closed when a dial ends, a ping gets its response, or a connection ends.
	Changed <-chan struct{}

	Liveness  Liveness
	Conn      Conn      // valid unless Liveness is None, like the fields below
	Dialed    time.Time // when the connection's dial began
	LastFrame time.Time
	PingSent  time.Time // when the outstanding ping was sent
	Busy      bool      // a short request is in flight, or its response has not been read
	Replacing bool      // the dial that is under way will replace the connection

	// Downloading is zero unless a large response is arriving on every live connection. It is then the number
	// of connections that take streams. Only [Transport.SharedState] sets it.
	Downloading int
}

// State returns the current state, with the oldest of the best connections. It sends nothing, and does not wait.
func (t *Transport) State(now time.Time) State { return t.state(now, false) }

// SharedState is State for a request that must not wait behind another client's download. It prefers a connection
// without one, and stays with that connection, which keeps clients at one backend of a load balancer. Busy
// refers to all connections, so that concurrent lists leave one for writes.
func (t *Transport) SharedState(now time.Time) State {
	s := t.state(now, true)
	s.Busy = t.short.Load() > 0
	return s
}

func (t *Transport) state(now time.Time, shared bool) (s State) {
	var replaced *conn
	t.mu.Lock()
	conns := t.conns
	s.DialFailed = t.dialFailed
	s.Changed = t.changed
	if t.dialing != nil {
		s.DialBegan = t.dialing.began
		replaced = t.dialing.replaces
	}
	t.mu.Unlock()
	first := 0
	open := 0
	if shared {
		first = max(0, slices.Index(conns, t.preferred.Load()))
	}
	for i := range conns {
		other, downloading := conns[(first+i)%len(conns)].describe(s, now)
		if other.Liveness == Live && (!shared || !downloading) {
			s = other
			open = 0
			break
		}
		if other.Liveness != None {
			open++
		}
		if other.Liveness > s.Liveness {
			s = other
		}
	}
	s.Replacing = replaced != nil && replaced == s.Conn.c
	if s.Liveness == Live {
		s.Downloading = open
	}
	s.LastGoAway = t.LastGoAway() // read last, in case it has just retired a connection
	return s
}

// LastGoAway returns [State.LastGoAway].
func (t *Transport) LastGoAway() time.Time {
	if at := t.lastGoAway.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// Finishing reports whether a short request is in flight on a connection that has received a GOAWAY frame.
func (t *Transport) Finishing() (finishing bool) {
	for _, c := range t.connections() {
		c.mu.Lock()
		if c.gotGoAway && c.short > 0 {
			finishing = true
		}
		c.mu.Unlock()
	}
	return finishing
}

// describe returns s with the fields of this connection.
func (c *conn) describe(s State, now time.Time) (_ State, downloading bool) {
	c.mu.Lock()
	downloading = c.downloading(now)
	s.Conn = Conn{c}
	s.Dialed = c.dialed
	s.LastFrame = c.lastFrame
	s.PingSent = c.pingSent
	s.Busy = c.short > 0
	room := c.hasRoom()
	needsAck := c.needsAck
	idleWithoutPing := c.idleMode && c.timeoutFrom.IsZero()
	idle := c.waking || idleWithoutPing
	c.mu.Unlock()
	// Only the wall clock counts a laptop's sleep.
	switch quiet := max(now.Sub(s.LastFrame), now.Sub(s.LastFrame.Round(0))); {
	case !room:
		s.Liveness = None
	case needsAck:
		s.Liveness = Stale
	case quiet < Recently, quiet < silence.PingOverdue && c.sourceUnchanged(now):
		s.Liveness = Live
	case idle:
		s.Liveness = Idle
	default:
		s.Liveness = Stale
	}
	return s, downloading
}

// sourceCheck is a result of [silence.SourceUnchanged].
type sourceCheck struct {
	at        time.Time
	unchanged bool
}

// sourceCheckLasts is how long such a result is used. A check takes more system calls than a request, and
// concurrent reads would each make one, because they leave this connection quiet.
const sourceCheckLasts = Recently / 10

// sourceUnchanged is [silence.SourceUnchanged], at most sourceCheckLasts ago.
func (c *conn) sourceUnchanged(now time.Time) bool {
	check := c.source.Load()
	if check == nil || now.Sub(check.at) >= sourceCheckLasts {
		check = &sourceCheck{now, silence.SourceUnchanged(c.socket)}
		c.source.Store(check)
	}
	return check.unchanged
}

// Conn is one connection of a [Transport]. It is safe for concurrent use.
type Conn struct{ c *conn }

// Peer returns the server's address, and when the connection was opened.
func (c Conn) Peer() (net.Addr, time.Time) { return c.c.socket.RemoteAddr(), c.c.opened }

// Ping sends a ping unless one is outstanding.
func (c Conn) Ping() {
	c.c.mu.Lock()
	defer c.c.mu.Unlock()
	c.c.ensurePing()
}

// Send starts a request, whose response [Body.Response] returns. The stream ends when ctx does. An error
// means that nothing was sent.
func (c Conn) Send(ctx context.Context, r *Request) (*Body, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	c.c.t.preferred.Store(c.c)
	return c.c.open(ctx, r)
}

// Drain keeps new streams off the connection, and closes it after its last one.
func (c Conn) Drain() {
	c.c.drain()
	c.c.closeIdle(true)
}

// GotGoAway reports whether the server has sent a GOAWAY frame.
func (c Conn) GotGoAway() bool {
	c.c.mu.Lock()
	defer c.c.mu.Unlock()
	return c.c.gotGoAway
}

// Echoes returns a flag in which the caller records that the server echoes request IDs on this connection.
func (c Conn) Echoes() *atomic.Bool { return &c.c.echoes }
