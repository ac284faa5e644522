package cluster

import (
	"context"
	"slices"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// A breaker's backoff can outlast the repair by a minute. That costs nothing while other servers work. Once none
// does, a single read from storage closes the breaker.

// heldOpen reports whether a failed test keeps a member's breaker from closing.
func (t *serverTests) heldOpen(m *member) bool {
	return t.hasFailed(m) && t.cluster.breaker(m) != balancer.BreakerClosed
}

// allHeldOpen returns the READY members with such a breaker.
func (t *serverTests) allHeldOpen() (ids []string) {
	for id, m := range t.cluster.members.all() {
		if t.heldOpen(m) && t.cluster.group.State(id) == health.Ready {
			ids = append(ids, id)
		}
	}
	return ids
}

// probeHeldOpen leads to offerTakeover, without a wait for the next regular probe.
func (t test) probeHeldOpen() {
	if t.heldOpen(t.server) {
		return
	}
	for _, id := range t.allHeldOpen() {
		t.cluster.group.ProbeNow(id)
	}
}

// offerTakeover reads from a server whose breaker is held open, if
// each other server is unhealthy, or has just failed a test read.
func (t *serverTests) offerTakeover(m *member) {
	if !t.heldOpen(m) || !t.testable(m, cacheTest) {
		return
	}
	others := t.cluster.referencesFor(m)
	if slices.ContainsFunc(others, func(other *member) bool { return !t.failedReadWithin(other, 2*testInterval) }) {
		return
	}
	timeout := storageReadTimeout
	if len(others) > 0 { // they may be only slow, and a slow server is no better
		timeout = promptRead
	}
	if !t.reserve(m, storageTest, testInterval) {
		return
	}
	t.cluster.tasks.run(func(ctx context.Context) {
		defer t.release(m, storageTest)
		var r testRead
		if t.testable(m, storageTest) {
			r = t.read(ctx, m, storageTest, timeout)
		}
		if !t.testable(m, storageTest) { // as without the permission
			r = t.read(ctx, m, cacheTest, timeout)
		}
		if r.served() {
			t.reset(m)
			t.cluster.repaired(m.upstream.ID)
			t.cluster.pool.CloseBreaker(m.upstream.ID)
		}
	})
}
