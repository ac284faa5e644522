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
	c.roster.mu.Lock()
	for id, m := range c.roster.withByName() {
		if m.in(upstreams) && !m.in(c.roster.drained) {
			newly = append(newly, id)
		}
	}
	c.roster.drained = upstreams
	c.roster.syncDrained()
	c.roster.mu.Unlock()
	for _, id := range newly {
		c.tasks.run(func(ctx context.Context) { c.hooks.Drain(ctx, id) })
	}
}

// in reports whether a list has the member, by its name or by its address.
func (m *member) in(upstreams []string) bool {
	return slices.Contains(upstreams, m.name) || m.address != "" && slices.Contains(upstreams, m.address)
}

// syncDrained brings the pool in line with r.drained. r.mu is held.
func (r *roster) syncDrained() {
	for _, s := range r.cluster.pool.Status() {
		m := r.all()[s.ID]
		if want := m.leaving || m.in(r.drained); want != s.Draining {
			r.cluster.pool.Drain(s.ID, want)
		}
	}
}

// Named returns the IDs of the upstreams that a drain of the given name or address affects.
func (c *Cluster) Named(upstream string) (ids []string) {
	for id, m := range c.roster.all() {
		if m.in([]string{upstream}) {
			ids = append(ids, id)
		}
	}
	return ids
}
