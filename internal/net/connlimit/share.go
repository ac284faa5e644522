package connlimit

import (
	"container/list"
)

// leaver is a connection to be closed, and why.
type leaver struct {
	m   *member
	why Reason
}

// enter makes room for m and counts it.
func (c *Crowd) enter(m *member, p Peer) {
	for _, l := range c.admit(m, p) {
		c.dismiss(l, p)
	}
}

// admit puts m into the crowd, and returns the connections to close for it: m
// itself if there is no room at all.
func (c *Crowd) admit(m *member, p Peer) (leavers [2]leaver) {
	c.mu.Lock()
	defer c.mu.Unlock()
	g := c.peers[p]
	if g == nil {
		g = &group{peer: p}
		c.peers[p] = g
	}
	limit := c.Limit()
	others := g.n - int(g.busy.Load())
	g.n++ // counted from here on, so that the group stays
	if others >= max(limit-c.Len(), least) {
		leavers[0] = leaver{c.take(&g.lanes), Share}
	}
	if c.Len() >= limit && int(c.busy.Load()) < c.Len() {
		leavers[1] = leaver{c.take(&c.lanes), Full}
	}
	if c.Len() >= limit+spare {
		g.n--
		c.tidy(g)
		leavers[1] = leaver{m, Busy}
		return leavers
	}
	c.n.Add(1)
	m.group = g
	m.join(newcomers)
	return leavers
}

// dismiss closes a connection that had to make room, if there is one.
func (c *Crowd) dismiss(l leaver, p Peer) {
	if l.m == nil {
		return
	}
	if l.m.group != nil {
		p = l.m.group.peer
	}
	l.m.close()
	c.refuse(l.why, p)
}

// take removes the most expendable waiting connection and returns it; nil if
// there is none. mu is held.
func (c *Crowd) take(lanes *[2]list.List) *member {
	for lane := range lanes {
		l := &lanes[lane]
		for range 2 * l.Len() {
			e := l.Front()
			m := e.Value.(*member)
			if m.state.Load() == waiting && !m.used.Swap(false) && m.state.CompareAndSwap(waiting, gone) {
				c.remove(m)
				return m
			}
			l.MoveToBack(e) // it is busy, or has been since the last check
		}
	}
	return nil
}
