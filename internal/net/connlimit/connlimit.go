package connlimit

import (
	"container/list"
	"slices"
	"sync"
	"sync/atomic"
)

const (
	// minWaiting is how many waiting connections (those without a request in flight) any
	// peer may have, even if the server is close to its limit.
	minWaiting = 8
	// spare is how many connections are accepted beyond the limit, so that their requests can get a refusal.
	// Further connections are closed without a response.
	spare = 64
	// maxHeaderBytes bounds the total size of all incomplete request header blocks, in bytes. A header block is a
	// request line with its header fields.
	maxHeaderBytes = 16 << 20
	// largeHeaderBytes is the length above which an incomplete header block counts as large. Connections with a
	// large header block are closed first. Usual header blocks are shorter, even together with the TLS
	// handshake.
	largeHeaderBytes = 8 << 10
	// maxTLSRecord is the longest TLS record on the wire (RFC 8446, section 5.2).
	maxTLSRecord = 5 + 16<<10 + 256
	// maxLarge is how many incomplete header blocks may be large at once.
	maxLarge = 128
)

// Reason is why a connection was closed, or a request refused.
type Reason string

// The reasons.
const (
	Share Reason = "share" // its peer had more than its share of connections
	Full  Reason = "full"  // the limit was reached
	Heads Reason = "heads" // incomplete header blocks took too much memory
	Busy  Reason = "busy"  // refused: every connection has a request in flight
)

var reasons = [4]Reason{Share, Full, Heads, Busy}

// Limiter tracks and bounds the connections of one server. Make one with [New] or [Shared].
type Limiter struct {
	limit        atomic.Int64 // applies however little of the budget is in use
	capacity     int64        // the size of the budget
	refused      func(Reason, Peer)
	counts       [4]atomic.Uint64 // refusals, in the order of reasons
	busy         counter          // connections with a request in flight
	extraStreams counter          // requests in flight beyond the first of their connection
	passed       atomic.Int64     // see [Limiter.AddPassed]
	pending      counter          // see [Limiter.AddPending]
	heads        atomic.Int64     // bytes of incomplete header blocks

	mu     sync.Mutex          // guards the lists; never held during input or output
	n      counter             // changed under mu
	peers  map[Peer]*peerConns // guarded by mu, like all below
	queues [2]list.List        // of *tracked: unserved, servedBefore
	large  list.List           // of *tracked: those with a large incomplete header block
}

// The indexes of the queues from which connections are evicted. A connection is in the queue
// unserved until its first request, and in servedBefore afterwards.
const (
	unserved = iota
	servedBefore
)

// peerConns holds the connections of one peer.
type peerConns struct {
	peer   Peer
	n      int // guarded by the limiter's mu
	busy   atomic.Int64
	queues [2]list.List // guarded by the limiter's mu
}

// New returns a limiter for at most limit connections. The limiter calls refused for each
// connection that it closes to make room, and for each request that it refuses for lack of
// room. No lock is held during the call. refused may be nil, and must not block.
func New(limit int, refused func(Reason, Peer)) *Limiter {
	return new(budget).newLimiter(maxCapacity, limit, refused)
}

func (b *budget) newLimiter(capacity, limit int, refused func(Reason, Peer)) *Limiter {
	if refused == nil {
		refused = func(Reason, Peer) {}
	}
	c := &Limiter{capacity: int64(capacity), refused: refused, peers: make(map[Peer]*peerConns)}
	c.n.all = &b.conns
	c.busy.all = &b.requests
	c.extraStreams.all = &b.requests
	c.pending.all = &b.pending
	c.SetLimit(limit)
	return c
}

// SetLimit changes the limit. Open connections stay until new ones need their
// room.
func (c *Limiter) SetLimit(limit int) { c.limit.Store(int64(max(limit, 1))) }

// refuse counts and reports a refusal.
func (c *Limiter) refuse(why Reason, p Peer) {
	c.counts[slices.Index(reasons[:], why)].Add(1)
	c.refused(why, p)
}

// Refused is how many connections were closed, or requests refused, for each
// reason.
func (c *Limiter) Refused() map[string]uint64 {
	all := make(map[string]uint64, len(reasons))
	for i, r := range reasons {
		all[string(r)] = c.counts[i].Load()
	}
	return all
}

// Len is how many connections there are.
func (c *Limiter) Len() int { return int(c.n.Load()) }

// remove forgets a connection. mu is held.
func (c *Limiter) remove(m *tracked) {
	g := m.peerConns
	if g == nil || m.elements[inLimiter] == nil {
		return
	}
	m.unlink()
	c.n.Add(-1)
	g.n--
	c.dropIfEmpty(g)
}

// dropIfEmpty forgets a peer without connections. mu is held.
func (c *Limiter) dropIfEmpty(g *peerConns) {
	if g.n == 0 {
		delete(c.peers, g.peer)
	}
}
