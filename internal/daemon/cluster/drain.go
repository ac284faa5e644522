package cluster

import (
	"context"
	"slices"
)

// SetDrained takes the upstreams that operators have drained out of use, and puts all others back.
// Watches and followed logs leave the newly drained upstreams. A name stands for all of its
// addresses. The list may name upstreams that the cluster does not have yet.
func (c *Cluster) SetDrained(upstreams []string) {
	var newly []string
	c.mu.Lock()
	for id, m := range c.members {
		if m.in(upstreams) && !m.in(c.drained) {
			newly = append(newly, id)
		}
	}
	c.drained = upstreams
	c.syncDrained()
	c.mu.Unlock()
	for _, id := range newly {
		c.inBackground(func(ctx context.Context) { c.hooks.Drain(ctx, id) })
	}
}

// in reports whether a list has the member, by its name or by its address.
func (m *member) in(upstreams []string) bool {
	return slices.Contains(upstreams, m.name) || m.address != "" && slices.Contains(upstreams, m.address)
}

// syncDrained brings the pool in line with c.drained. c.mu is held.
func (c *Cluster) syncDrained() {
	for _, s := range c.pool.Status() {
		m := c.members[s.ID]
		if want := m.leaving || m.in(c.drained); want != s.Draining {
			c.pool.Drain(s.ID, want)
		}
	}
}

// Named returns the IDs of the upstreams that a drain of the given name or address affects.
func Named(c *Cluster, upstream string) (ids []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id, m := range c.members {
		if m.in([]string{upstream}) {
			ids = append(ids, id)
		}
	}
	return ids
}
