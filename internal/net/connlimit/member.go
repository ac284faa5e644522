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
	gone
)

// The lists that a connection is in.
const (
	inCrowd = iota // one of the crowd's lanes
	inGroup        // the same lane of its peer's
	inLarge
)

// member is a connection of a crowd.
type member struct {
	crowd *Crowd
	conn  net.Conn // the connection itself
	group *group   // set once, by enter; nil if it was never admitted

	state  atomic.Int32
	used   atomic.Bool  // a request has ended since the last check
	head   atomic.Int64 // bytes of the incomplete head
	last   atomic.Bool  // no request follows: what still comes is the rest of a body, and discarded
	served bool         // it has had a request; used by one handler at a time

	streams atomic.Pointer[Streams] // nil: it has one request at a time

	lane   int              // guarded by the crowd's mu
	places [3]*list.Element // guarded by the crowd's mu
}

// join puts m at the end of a lane. The crowd's mu is held.
func (m *member) join(lane int) {
	m.lane = lane
	m.places[inCrowd] = m.crowd.lanes[lane].PushBack(m)
	m.places[inGroup] = m.group.lanes[lane].PushBack(m)
}

// leaveLane undoes join. The crowd's mu is held.
func (m *member) leaveLane() {
	m.crowd.lanes[m.lane].Remove(m.places[inCrowd])
	m.group.lanes[m.lane].Remove(m.places[inGroup])
}

// part takes m out of all lists. The crowd's mu is held.
func (m *member) part() {
	m.leaveLane()
	if e := m.places[inLarge]; e != nil {
		m.crowd.large.Remove(e)
	}
	m.places = [3]*list.Element{}
}

// begin marks the beginning of a request. It returns false if the connection
// has just been closed to make room.
func (m *member) begin() bool {
	if !m.occupy() {
		return false
	}
	m.headEnded()
	return true
}

// occupy makes a waiting connection busy.
func (m *member) occupy() bool {
	if !m.state.CompareAndSwap(waiting, busy) {
		return false
	}
	m.crowd.busy.Add(1)
	m.group.busy.Add(1)
	return true
}

// end marks the end of a request. last says that the connection ends with its answer.
func (m *member) end(last bool) {
	m.last.Store(last)
	m.used.Store(true)
	if m.state.CompareAndSwap(busy, waiting) {
		m.crowd.busy.Add(-1)
		m.group.busy.Add(-1)
	}
	if m.served {
		return
	}
	m.served = true
	m.crowd.mu.Lock()
	defer m.crowd.mu.Unlock()
	if m.places[inCrowd] != nil {
		m.leaveLane()
		m.join(known)
	}
}

// received counts received bytes of a head; those of a body do not count.
func (m *member) received(n int) {
	if n <= 0 || m.state.Load() == busy || m.group == nil || m.last.Load() || m.streams.Load() != nil {
		return
	}
	m.headGrows(n)
}

// headGrows counts bytes of a head, and closes connections if all heads have too many.
func (m *member) headGrows(n int) {
	head, all := m.head.Add(int64(n)), m.crowd.heads.Add(int64(n))
	if m.state.Load() == gone { // nothing else would subtract them again
		m.headEnded()
		return
	}
	becomesLarge := head > largeHead && head-int64(n) <= largeHead
	if becomesLarge {
		m.crowd.mu.Lock()
		if m.places[inCrowd] != nil && m.places[inLarge] == nil {
			m.places[inLarge] = m.crowd.large.PushBack(m)
		}
		m.crowd.mu.Unlock()
	}
	if becomesLarge || all > maxHeads {
		m.crowd.shorten()
	}
}

// headEnded subtracts the bytes of a complete head from the total.
func (m *member) headEnded() {
	n := m.head.Swap(0)
	if n == 0 {
		return
	}
	m.crowd.heads.Add(-n)
	if n <= largeHead {
		return
	}
	m.crowd.mu.Lock()
	defer m.crowd.mu.Unlock()
	if e := m.places[inLarge]; e != nil {
		m.crowd.large.Remove(e)
		m.places[inLarge] = nil
	}
}

// leave forgets a connection that is closed.
func (m *member) leave() {
	was := m.state.Swap(gone)
	if m.group == nil {
		return
	}
	if was == busy {
		m.crowd.busy.Add(-1)
		m.group.busy.Add(-1)
	}
	m.headEnded()
	m.crowd.mu.Lock()
	defer m.crowd.mu.Unlock()
	m.crowd.remove(m)
}

// close closes the connection. It does not wait for the peer.
func (m *member) close() {
	m.leave()
	_ = m.conn.Close() // its peer may have closed it already
}
