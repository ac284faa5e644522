package testread

import (
	"context"
	"slices"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// A breaker's backoff can outlast the repair by a minute. That costs nothing while other servers work. Once none
// does, a single read from storage closes the breaker.

// heldOpen reports whether a failed test keeps a server's breaker from closing.
func (t *Tester) heldOpen(m *Server) bool {
	return t.hasFailed(m) && t.breaker(m) != balancer.BreakerClosed
}

// allHeldOpen returns the READY servers with such a breaker.
func (t *Tester) allHeldOpen() (ids []string) {
	for _, m := range t.Cluster.Servers() {
		if t.heldOpen(m) && t.Health.State(m.ID) == health.Ready {
			ids = append(ids, m.ID)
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
		t.Health.ProbeNow(id)
	}
}

// offerTakeover reads from a server whose breaker is held open, if
// each other server is unhealthy, or has just failed a test read.
func (t *Tester) offerTakeover(m *Server) {
	if !t.heldOpen(m) || !t.Testable(m, CacheTest) {
		return
	}
	others := t.Cluster.References(m.ID)
	if slices.ContainsFunc(others, func(other *Server) bool { return !t.failedReadWithin(other, 2*Interval) }) {
		return
	}
	timeout := storageReadTimeout
	if len(others) > 0 { // they may be only slow, and a slow server is no better
		timeout = promptRead
	}
	if !t.reserve(m, StorageTest, Interval) {
		return
	}
	t.Cluster.RunTask(func(ctx context.Context) {
		defer t.release(m, StorageTest)
		var r Result
		if t.Testable(m, StorageTest) {
			r = t.Read(ctx, m, StorageTest, timeout)
		}
		if !t.Testable(m, StorageTest) { // as without the permission
			r = t.Read(ctx, m, CacheTest, timeout)
		}
		if r.served() {
			t.Reset(m)
			t.Cluster.Repaired(m.ID)
			t.Breakers.CloseBreaker(m.ID)
		}
	})
}
