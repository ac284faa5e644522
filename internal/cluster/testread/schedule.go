package testread

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// A test begins only after /readyz has passed. Other servers are left to the health checks.

const (
	// Interval is the least time between the starts of two tests of one kind, unless the breaker is half-open.
	Interval = 5 * time.Second
	// streamsTestInterval is how often a server with streams gets a storage test. A stale stream shows no error.
	streamsTestInterval = 10 * time.Second
)

// Suspect makes a test of a server due, after a client's request has failed there, or a peer's breaker has opened.
func (t *Tester) Suspect(id, peer string) {
	m := t.Cluster.Server(id)
	if m == nil || t.breaker(m) != balancer.BreakerClosed {
		return
	}
	before := t.makeDue(m, CacheTest, peer)
	if !before.due && before.mayBegin(Interval) && len(t.others(m, CacheTest)) > 0 {
		t.Health.ProbeNow(id)
	}
}

// SuspectStorage makes a storage test due. A server that fails at once has no work in flight that would do so.
func (t *Tester) SuspectStorage(id string) {
	if m := t.Cluster.Server(id); m != nil {
		t.makeDue(m, StorageTest, "")
	}
}

func (t *Tester) makeDue(m *Server, kind Kind, peer string) (before testState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before = m.State.tests[kind]
	m.State.tests[kind].due = true
	m.State.tests[kind].peer = cmp.Or(peer, before.peer)
	return before
}

func (t *Tester) cancelDue(m *Server, kind Kind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.State.tests[kind].due = false
	m.State.tests[kind].peer = ""
}

func (s testState) mayBegin(interval time.Duration) bool {
	return !s.running && !time.Now().Before(s.retryAt) && time.Since(s.began) >= interval
}

// OnProbe begins the tests that are due.
func (t *Tester) OnProbe(m *Server, passed bool) {
	breaker := t.breaker(m)
	if !passed || breaker != balancer.BreakerClosed { // otherwise it stays due, as until a second server is verified
		t.cancelDue(m, CacheTest)
	}
	switch {
	case !passed:
		t.Breakers.HalfOpenResult(m.ID, false)
		return
	case breaker == balancer.BreakerHalfOpen:
		t.beginTrial(m)
	case breaker == balancer.BreakerOpen:
		t.offerTakeover(m)
	case t.state(m, CacheTest).due:
		t.begin(m, CacheTest, Interval)
	}
	t.TestStorageIfDue(m)
}

// beginTrial tests a server whose breaker is half-open. Where there can be no test, the probe closes the breaker.
func (t *Tester) beginTrial(m *Server) {
	switch {
	case t.state(m, StorageTest).failed && len(t.others(m, StorageTest)) > 0:
		t.begin(m, StorageTest, Interval)
	case len(t.others(m, CacheTest)) > 0:
		t.begin(m, CacheTest, 0)
	case t.Rest.Resting() && t.hasFailed(m) && t.failedReadWithin(m, untestedHold):
		return // the next request ends idle mode, and so allows the test
	default:
		t.Breakers.HalfOpenResult(m.ID, true)
		for kind := range testKinds {
			t.interruptFailures(m, kind)
			if t.state(m, kind).failed {
				t.makeDue(m, kind, "") // for when it becomes possible
			}
		}
	}
}

// TestStorageIfDue begins a storage test, if one is due or the server has streams.
func (t *Tester) TestStorageIfDue(m *Server) {
	if !t.seemsReady(m) {
		return
	}
	if s := t.state(m, StorageTest); s.due {
		t.begin(m, StorageTest, Interval)
	} else if s.mayBegin(streamsTestInterval) && t.Cluster.HasStreams(m.ID) {
		t.begin(m, StorageTest, streamsTestInterval)
	}
}

// begin runs a test in the background, if one is possible, and the last began at least an interval ago.
func (t *Tester) begin(m *Server, kind Kind, interval time.Duration) {
	s := t.state(m, kind)
	next := test{Tester: t, kind: kind, server: m, peer: s.peer}
	if others := t.others(m, kind); len(others) > 0 {
		next.other = others[0]
		if time.Now().Before(t.state(next.other, kind).retryAt) {
			return
		}
	} else if !t.Testable(m, kind) || t.heldOpen(m) || len(t.allHeldOpen()) == 0 {
		return // without a comparison, a read can only show that another server has to take over
	}
	if !t.reserve(m, kind, interval) {
		return
	}
	t.Cluster.RunTask(func(ctx context.Context) {
		defer t.TestStorageIfDue(m)
		defer t.release(m, kind)
		next.run(ctx)
		if kind == CacheTest && s.due && t.Cluster.Busy(m.ID) {
			t.makeDue(m, StorageTest, s.peer)
		}
	})
}

// reserve records that a test begins, unless it has to wait. A cache test never waits for a storage test.
func (t *Tester) reserve(m *Server, kind Kind, interval time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &m.State.tests[kind]
	if !s.mayBegin(interval) || !m.State.tests[CacheTest].mayBegin(0) {
		return false
	}
	s.running = true
	s.began = time.Now()
	s.due = false
	s.peer = ""
	return true
}

func (t *Tester) release(m *Server, kind Kind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.State.tests[kind].running = false
}

// passesProbes is also true for a server that only its hanging requests have made SUSPECT.
func (t *Tester) passesProbes(m *Server) bool {
	return m.LastProbe().Kind == health.Pass && t.Health.State(m.ID) <= health.Suspect
}

// seemsReady is like passesProbes, but also true for a server that fails only its verification, as one whose
// handlers hang does. It gets no new requests, but the health checks leave it its open work.
func (t *Tester) seemsReady(m *Server) bool {
	return t.passesProbes(m) || m.LastProbe().Kind == health.Unverified
}

// PassesProbesPromptly reports whether a server passes its probes, and the current one is not slow.
func (t *Tester) PassesProbesPromptly(m *Server) bool {
	sent := m.ProbeSent()
	slow := !sent.IsZero() && time.Since(sent) > t.Health.HealthData(m.ID).Prompt
	return !slow && t.passesProbes(m)
}

// Testable reports whether a server may get test reads.
func (t *Tester) Testable(m *Server, kind Kind) bool {
	paused := time.Now().Before(t.state(m, kind).pausedUntil)
	return !paused && !t.Rest.Resting() && !m.Exempt()
}

// others returns the servers with which a server can be compared. Those that have recently not served a test
// read come last.
func (t *Tester) others(m *Server, kind Kind) []*Server {
	if !t.Testable(m, kind) {
		return nil
	}
	others := slices.DeleteFunc(t.Cluster.References(m.ID), func(other *Server) bool {
		return !t.Testable(other, kind) || !m.SameVersion(other.Member)
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.SortStableFunc(others, func(a, b *Server) int {
		return a.State.tests[kind].unservedAt.Compare(b.State.tests[kind].unservedAt)
	})
	return others
}
