package connlimit

import (
	"container/list"
	"net"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// least is how many waiting connections any peer may have, even if there is
	// little room.
	least = 8
	// spare is the number of connections beyond the limit whose requests get a
	// refusal instead of no answer.
	spare = 64
	// maxHeads bounds the total size of all incomplete heads, in bytes.
	maxHeads = 16 << 20
	// largeHead is the length from which connections with an incomplete head
	// are closed first. Usual heads are shorter, even with the TLS handshake
	// before them.
	largeHead = 8 << 10
	// maxLarge is how many incomplete heads may be large at once.
	maxLarge = 128
)

// Reason is why a connection was closed, or a request refused.
type Reason string

// The reasons.
const (
	Share Reason = "share" // its peer had more than its share of connections
	Full  Reason = "full"  // the limit was reached
	Heads Reason = "heads" // incomplete heads took too much memory
	Busy  Reason = "busy"  // refused: every connection has a request in flight
)

var reasons = [4]Reason{Share, Full, Heads, Busy}

// Crowd are the connections of one server. Make one with [New].
type Crowd struct {
	limit   atomic.Int64
	refused func(Reason, Peer)
	counts  [4]atomic.Uint64 // refusals, in the order of reasons
	busy    atomic.Int64     // connections with a request in flight
	further atomic.Int64     // requests in flight beyond the first of their connection
	heads   atomic.Int64     // bytes of incomplete heads

	mu    sync.Mutex      // guards the lists; never held during input or output
	n     atomic.Int64    // changed under mu
	peers map[Peer]*group // guarded by mu, like all below
	lanes [2]list.List    // of *member: new ones, known ones
	large list.List       // of *member: those with a large incomplete head
}

// A connection is in the lane for new ones until it has had a request.
const (
	newcomers = iota
	known
)

// group are the connections of one peer.
type group struct {
	peer  Peer
	n     int // guarded by the crowd's mu
	busy  atomic.Int64
	lanes [2]list.List // guarded by the crowd's mu
}

// New returns an empty crowd of at most limit connections. refused, if not nil,
// is called, without a lock held, for each connection that is closed to make
// room and for each request that is refused for lack of room; it must not
// block.
func New(limit int, refused func(Reason, Peer)) *Crowd {
	if refused == nil {
		refused = func(Reason, Peer) {}
	}
	c := &Crowd{refused: refused, peers: make(map[Peer]*group)}
	c.SetLimit(limit)
	return c
}

// SetLimit changes the limit. Open connections stay until new ones need their
// room.
func (c *Crowd) SetLimit(limit int) { c.limit.Store(int64(max(limit, 1))) }

// refuse counts and reports a refusal.
func (c *Crowd) refuse(why Reason, p Peer) {
	c.counts[slices.Index(reasons[:], why)].Add(1)
	c.refused(why, p)
}

// Refused is how many connections were closed, or requests refused, for each
// reason.
func (c *Crowd) Refused() map[string]uint64 {
	all := make(map[string]uint64, len(reasons))
	for i, r := range reasons {
		all[string(r)] = c.counts[i].Load()
	}
	return all
}

// Limit is how many connections there may be.
func (c *Crowd) Limit() int { return int(c.limit.Load()) }

// Len is how many connections there are.
func (c *Crowd) Len() int { return int(c.n.Load()) }

// remove forgets a connection. mu is held.
func (c *Crowd) remove(m *member) {
	g := m.group
	if g == nil || m.places[inCrowd] == nil {
		return
	}
	m.part()
	c.n.Add(-1)
	g.n--
	c.tidy(g)
}

// tidy forgets a peer without connections. mu is held.
func (c *Crowd) tidy(g *group) {
	if g.n == 0 {
		delete(c.peers, g.peer)
	}
}

// relieve closes the most expendable connection, and reports whether there was
// one.
func (c *Crowd) relieve() bool {
	c.mu.Lock()
	m := c.take(&c.lanes)
	c.mu.Unlock()
	c.dismiss(leaver{m, Full}, Peer{})
	return m != nil
}

// shorten closes connections until all incomplete heads are within their bound:
// the one that has been large for longest first.
func (c *Crowd) shorten() {
	for {
		var m *member
		c.mu.Lock()
		full := c.heads.Load() > maxHeads
		if full || c.large.Len() > maxLarge {
			m = c.takeLarge()
		}
		if m == nil && full {
			m = c.take(&c.lanes)
		}
		c.mu.Unlock()
		if m == nil {
			return
		}
		c.dismiss(leaver{m, Heads}, Peer{})
	}
}

// takeLarge removes the connection whose incomplete head has been large for
// longest; nil if there is none. mu is held.
func (c *Crowd) takeLarge() *member {
	for e := c.large.Front(); e != nil; e = c.large.Front() {
		m := e.Value.(*member)
		if m.state.CompareAndSwap(waiting, gone) || m.streams.Load() != nil {
			c.remove(m)
			return m
		}
		c.large.Remove(e) // its request has just begun, or it is being closed
		m.places[inLarge] = nil
	}
	return nil
}

// Listen returns l with connections that [Crowd.Enter] knows. If the process
// has no file descriptor for a new connection, a waiting one is closed for it.
func (c *Crowd) Listen(l net.Listener) net.Listener { return &listener{l, c} }

type listener struct {
	net.Listener
	crowd *Crowd
}

func (l *listener) Accept() (net.Conn, error) {
	for {
		conn, err := l.Listener.Accept()
		if err == nil {
			return wrap(conn, &member{crowd: l.crowd}), nil
		}
		if !exhausted(err) || !l.crowd.relieve() {
			return nil, err
		}
	}
}
