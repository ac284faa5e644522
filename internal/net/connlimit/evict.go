package connlimit

import (
	"container/list"
)

// eviction is a connection to be closed, and why.
type eviction struct {
	m   *tracked
	why Reason
}

// enter makes room for m and counts it.
func (c *Limiter) enter(m *tracked, p Peer) {
	for _, l := range c.admit(m, p) {
		c.evict(l, p)
	}
}

// admit adds m to the limiter, and returns the connections to evict in its favour. If there is no room at
// all, it returns m itself.
func (c *Limiter) admit(m *tracked, p Peer) (evictions [2]eviction) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.peers[p]
	if g == nil {
		g = &peerConns{peer: p}
		c.peers[p] = g
	}
	limit := c.Limit()
	peerWaiting := g.n - int(g.busy.Load())
	g.n++ // counted from here on, so that the peer's entry stays
	if peerWaiting >= max(limit-c.Len(), minWaiting) {
		evictions[0] = eviction{c.takeWaiting(&g.queues), Share}
	}
	if c.Len() >= limit && int(c.busy.Load()) < c.Len() {
		evictions[1] = eviction{c.takeWaiting(&c.queues), Full}
	}
	// The limit falls when other listeners get busy. A connection that replaces another needs no room.
	if c.Len() >= limit+spare && evictions[0].m == nil && evictions[1].m == nil {
		g.n--
		c.dropIfEmpty(g)
		evictions[1] = eviction{m, Busy}
		return evictions
	}
	c.n.Add(1)
	m.peerConns = g
	m.enqueue(unserved)
	return evictions
}

// evict closes the evicted connection, if there is one, and reports the refusal.
func (c *Limiter) evict(l eviction, p Peer) {
	if l.m == nil {
		return
	}
	if l.m.peerConns != nil {
		p = l.m.peerConns.peer
	}
	l.m.close()
	c.refuse(l.why, p)
}

// takeWaiting removes the most expendable waiting connection and returns it; nil if
// there is none. mu is held.
func (c *Limiter) takeWaiting(queues *[2]list.List) *tracked {
	for queue := range queues {
		l := &queues[queue]
		for range 2 * l.Len() {
			e := l.Front()
			m := e.Value.(*tracked)
			if m.state.Load() == waiting && !m.used.Swap(false) && m.state.CompareAndSwap(waiting, closed) {
				c.remove(m)
				return m
			}
			l.MoveToBack(e) // it is busy, or has been since the last check
		}
	}
	return nil
}
