package connlimit

import (
	"container/list"
	"net"
	"sync/atomic"
)

// The states of a connection.
const (
	waiting = iota // for a request
	busy           // with one
	closed
)

// The lists that a connection is in.
const (
	inLimiter = iota // one of the limiter's queues
	inPeer           // the same queue of the connection's peer
	inLarge
)

// tracked is a connection that a limiter counts.
type tracked struct {
	limiter   *Limiter
	conn      net.Conn   // the connection itself
	peerConns *peerConns // set once, by enter; nil if it was never admitted
	encrypted bool       // it carries TLS; set once, by Enter

	state  atomic.Int32
	used   atomic.Bool  // a request has ended since the last check
	head   atomic.Int64 // bytes of the incomplete header block
	last   atomic.Bool  // no request follows, so further bytes are the discarded rest of a body
	served bool         // it has had a request; used by one handler at a time

	streams atomic.Pointer[Streams] // nil: it has one request at a time

	queue    int              // guarded by the limiter's mu
	elements [3]*list.Element // guarded by the limiter's mu
}

// enqueue puts m at the end of a queue. The limiter's mu is held.
func (m *tracked) enqueue(queue int) {
	m.queue = queue
	m.elements[inLimiter] = m.limiter.queues[queue].PushBack(m)
	m.elements[inPeer] = m.peerConns.queues[queue].PushBack(m)
}

// dequeue undoes enqueue. The limiter's mu is held.
func (m *tracked) dequeue() {
	m.limiter.queues[m.queue].Remove(m.elements[inLimiter])
	m.peerConns.queues[m.queue].Remove(m.elements[inPeer])
}

// unlink takes m out of all lists. The limiter's mu is held.
func (m *tracked) unlink() {
	m.dequeue()
	if e := m.elements[inLarge]; e != nil {
		m.limiter.large.Remove(e)
	}
	m.elements = [3]*list.Element{}
}

// begin marks the beginning of a request. It returns false if the connection
// has just been closed to make room.
func (m *tracked) begin() bool {
	if !m.markBusy() {
		return false
	}
	m.headersEnded()
	return true
}

// markBusy makes a waiting connection busy.
func (m *tracked) markBusy() bool {
	if !m.state.CompareAndSwap(waiting, busy) {
		return false
	}
	m.limiter.busy.Add(1)
	m.peerConns.busy.Add(1)
	return true
}

// end marks the end of a request. last says that the connection ends with the response.
func (m *tracked) end(last bool) {
	m.last.Store(last)
	m.used.Store(true)
	if m.state.CompareAndSwap(busy, waiting) {
		m.limiter.busy.Add(-1)
		m.peerConns.busy.Add(-1)
	}
	if m.served {
		return
	}
	m.served = true
	m.limiter.mu.Lock()
	defer m.limiter.mu.Unlock()
	if m.elements[inLimiter] != nil {
		m.dequeue()
		m.enqueue(servedBefore)
	}
}

// received counts received bytes of a header block; those of a body do not count.
func (m *tracked) received(n int) {
	if n <= 0 || m.state.Load() == busy || m.peerConns == nil || m.last.Load() || m.streams.Load() != nil {
		return
	}
	m.headersGrow(n)
}

// headersGrow counts n more bytes of a header block, and evicts connections if the header limits are
// exceeded.
func (m *tracked) headersGrow(n int) {
	head := m.head.Add(int64(n))
	all := m.limiter.heads.Add(int64(n))
	if m.state.Load() == closed { // nothing else would subtract them again
		m.headersEnded()
		return
	}
	large := m.largeAbove()
	becomesLarge := head > large && head-int64(n) <= large
	if becomesLarge {
		m.limiter.mu.Lock()
		if m.elements[inLimiter] != nil && m.elements[inLarge] == nil {
			m.elements[inLarge] = m.limiter.large.PushBack(m)
		}
		m.limiter.mu.Unlock()
	}
	if becomesLarge || all > maxHeaderBytes {
		m.limiter.evictLargeHeaders()
	}
}

// largeAbove returns the count above which an incomplete header block is large. HTTP/1 is counted below TLS, where
// headers cannot be read until their last record is complete. The rest of that record may be the body.
func (m *tracked) largeAbove() int64 {
	if m.encrypted && m.streams.Load() == nil {
		return largeHeaderBytes + maxTLSRecord
	}
	return largeHeaderBytes
}

// headersEnded subtracts the bytes of a complete header block from the total.
func (m *tracked) headersEnded() {
	n := m.head.Swap(0)
	if n == 0 {
		return
	}
	m.limiter.heads.Add(-n)
	if n <= largeHeaderBytes {
		return
	}
	m.limiter.mu.Lock()
	defer m.limiter.mu.Unlock()
	if e := m.elements[inLarge]; e != nil {
		m.limiter.large.Remove(e)
		m.elements[inLarge] = nil
	}
}

// untrack forgets a connection that is closed.
func (m *tracked) untrack() {
	was := m.state.Swap(closed)
	if m.peerConns == nil {
		return
	}
	if was == busy {
		m.limiter.busy.Add(-1)
		m.peerConns.busy.Add(-1)
	}
	m.headersEnded()
	m.limiter.mu.Lock()
	defer m.limiter.mu.Unlock()
	m.limiter.remove(m)
}

// close closes the connection. It does not wait for the peer.
func (m *tracked) close() {
	m.untrack()
	_ = m.conn.Close() // its peer may have closed it already
}
