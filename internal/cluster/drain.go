package cluster

import (
	"context"
	"slices"
)

// SetDrained takes the upstreams that operators have drained out of use, and puts all others back.
// Watches and followed logs leave the newly drained upstreams. A name stands for all of its
// addresses. The list may name upstreams that the cluster does not have yet. A newly drained server that
// the cluster no longer lists is dropped.
func (c *Cluster) SetDrained(upstreams []string) {
	var drained, undrained []string
	c.members.mu.Lock()
	before := c.members.drained
	c.members.drained = upstreams
	c.members.syncDrained()
	for id, m := range c.members.withByName() {
		if m.in(upstreams) && !m.in(before) {
			drained = append(drained, id)
		}
		if m.in(before) && !m.in(upstreams) {
			undrained = append(undrained, id)
		}
	}
	c.members.mu.Unlock()
	for _, id := range undrained {
		c.repaired(id)
	}
	for _, id := range drained {
		c.drainStreams(id)
		c.DropUnlisted(id)
	}
}

// drainStreams calls [Hooks.Drain] in the background.
func (c *Cluster) drainStreams(id string) {
	c.tasks.run(func(ctx context.Context) { c.hooks.Drain(ctx, id) })
}

// in reports whether a list contains the member's name or address.
func (m *member) in(upstreams []string) bool {
	if slices.Contains(upstreams, m.name) {
		return true
	}
	return m.address != "" && slices.Contains(upstreams, m.address)
}

// syncDrained tells the pool which members are drained or leaving. r.mu is held.
func (r *memberSet) syncDrained() {
	for _, s := range r.cluster.pool.Status() {
		m := r.all()[s.ID]
		if want := m.leaving || m.in(r.drained); want != s.Draining {
			r.cluster.pool.Drain(s.ID, want)
		}
	}
}

// KeepsStreams implements [forward.Upstreams]. If a member gets no new requests although no operator has drained
// it, as when its address has left DNS, its streams stay, as they would with kubectl.
func (c *Cluster) KeepsStreams(id string) bool {
	r := &c.members
	r.mu.Lock()
	defer r.mu.Unlock()
	m := r.all()[id]
	return m != nil && m.leaving && !m.in(r.drained)
}

// Named returns the IDs of the upstreams that a drain of the given name or address affects.
func (c *Cluster) Named(upstream string) (ids []string) {
	for id, m := range c.members.all() {
		if m.in([]string{upstream}) {
			ids = append(ids, id)
		}
	}
	return ids
}
