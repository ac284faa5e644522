package cluster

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
	// longWait is how long a request may wait for its response headers before a test is due.
	longWait = time.Second
	// testInterval is the least time between the starts of two tests of one kind, unless the breaker is half-open.
	testInterval = 5 * time.Second
	// streamsTestInterval is how often a server with streams gets a storage test. A stale stream shows no error.
	streamsTestInterval = 10 * time.Second
)

// suspect makes a test of a server due, after a client's request has failed there, or a peer's breaker has opened.
func (t *serverTests) suspect(id, peer string) {
	m := t.cluster.member(id)
	if m == nil || t.cluster.breaker(m) != balancer.BreakerClosed {
		return
	}
	before := t.makeDue(m, cacheTest, peer)
	if !before.due && before.mayBegin(testInterval) && len(t.others(m, cacheTest)) > 0 {
		t.cluster.group.ProbeNow(id)
	}
}

// suspectStorage makes a storage test due. A server that fails at once has no work in flight that would do so.
func (t *serverTests) suspectStorage(id string) {
	if m := t.cluster.member(id); m != nil {
		t.makeDue(m, storageTest, "")
	}
}

func (t *serverTests) makeDue(m *member, kind testKind, peer string) (before testState) {
	t.mu.Lock()
	defer t.mu.Unlock()
	before = m.tests[kind]
	m.tests[kind].due = true
	m.tests[kind].peer = cmp.Or(peer, before.peer)
	return before
}

func (t *serverTests) cancelDue(m *member, kind testKind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.tests[kind].due = false
	m.tests[kind].peer = ""
}

func (s testState) mayBegin(interval time.Duration) bool {
	return !s.running && !time.Now().Before(s.retryAt) && time.Since(s.began) >= interval
}

// onProbe begins the tests that are due.
func (t *serverTests) onProbe(m *member, passed bool) {
	breaker := t.cluster.breaker(m)
	if !passed || breaker != balancer.BreakerClosed { // otherwise it stays due, as until a second server is verified
		t.cancelDue(m, cacheTest)
	}
	switch {
	case !passed:
		t.cluster.pool.HalfOpenResult(m.upstream.ID, false)
		return
	case breaker == balancer.BreakerHalfOpen:
		t.beginTrial(m)
	case breaker == balancer.BreakerOpen:
		t.offerTakeover(m)
	case t.state(m, cacheTest).due:
		t.begin(m, cacheTest, testInterval)
	}
	t.testStorageIfDue(m)
}

// beginTrial tests a server whose breaker is half-open. Where there can be no test, the probe closes the breaker.
func (t *serverTests) beginTrial(m *member) {
	switch {
	case t.state(m, storageTest).failed && len(t.others(m, storageTest)) > 0:
		t.begin(m, storageTest, testInterval)
	case len(t.others(m, cacheTest)) > 0:
		t.begin(m, cacheTest, 0)
	case t.cluster.usage.gate.Resting() && t.hasFailed(m) && t.failedReadWithin(m, untestedHold):
		return // the next request ends idle mode, and so allows the test
	default:
		t.cluster.pool.HalfOpenResult(m.upstream.ID, true)
		for kind := range testKinds {
			t.interruptFailures(m, kind)
			if t.state(m, kind).failed {
				t.makeDue(m, kind, "") // for when it becomes possible
			}
		}
	}
}

func (t *serverTests) testStorageIfDue(m *member) {
	if !t.seemsReady(m) {
		return
	}
	if s := t.state(m, storageTest); s.due {
		t.begin(m, storageTest, testInterval)
	} else if s.mayBegin(streamsTestInterval) && t.cluster.hasStreams(m.upstream.ID) {
		t.begin(m, storageTest, streamsTestInterval)
	}
}

// begin runs a test in the background, if one is possible, and the last began at least an interval ago.
func (t *serverTests) begin(m *member, kind testKind, interval time.Duration) {
	s := t.state(m, kind)
	next := test{serverTests: t, kind: kind, server: m, peer: s.peer}
	if others := t.others(m, kind); len(others) > 0 {
		next.other = others[0]
		if time.Now().Before(t.state(next.other, kind).retryAt) {
			return
		}
	} else if !t.testable(m, kind) || t.heldOpen(m) || len(t.allHeldOpen()) == 0 {
		return // without a comparison, a read can only show that another server has to take over
	}
	if !t.reserve(m, kind, interval) {
		return
	}
	t.cluster.tasks.run(func(ctx context.Context) {
		defer t.testStorageIfDue(m)
		defer t.release(m, kind)
		next.run(ctx)
		if kind == cacheTest && s.due && t.cluster.busy(m.upstream.ID) {
			t.makeDue(m, storageTest, s.peer)
		}
	})
}

// reserve records that a test begins, unless it has to wait. A cache test never waits for a storage test.
func (t *serverTests) reserve(m *member, kind testKind, interval time.Duration) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	s := &m.tests[kind]
	if !s.mayBegin(interval) || !m.tests[cacheTest].mayBegin(0) {
		return false
	}
	s.running = true
	s.began = time.Now()
	s.due = false
	s.peer = ""
	return true
}

func (t *serverTests) release(m *member, kind testKind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.tests[kind].running = false
}

// passesProbes is also true for a server that only its hanging requests have made SUSPECT.
func (t *serverTests) passesProbes(m *member) bool {
	return m.lastProbe.Load().Kind == health.Pass && t.cluster.group.State(m.upstream.ID) <= health.Suspect
}

// seemsReady is like passesProbes, but also true for a server that fails only its verification, as one whose
// handlers hang does. It gets no new requests, but the health checks leave it its open work.
func (t *serverTests) seemsReady(m *member) bool {
	return t.passesProbes(m) || m.lastProbe.Load().Kind == health.Unproved
}

// passesProbesPromptly is like passesProbes, but false once the current probe is slow.
func (t *serverTests) passesProbesPromptly(m *member) bool {
	sent := m.probeSent.Load()
	slow := !sent.IsZero() && time.Since(sent) > t.cluster.group.Evidence(m.upstream.ID).Prompt
	return !slow && t.passesProbes(m)
}

// testable reports whether a member may get test reads. A kuberelay host tests its own servers. Without a
// working credential, the reads would reach nothing that they test.
func (t *serverTests) testable(m *member, kind testKind) bool {
	c := t.cluster
	paused := time.Now().Before(t.state(m, kind).pausedUntil)
	return !paused && !c.usage.gate.Resting() && !c.hosts.upstreams.Is(m.upstream.ID) && !m.identity.CredentialFails()
}

// others returns the servers with which a server can be compared. Those that have recently not served a test
// read come last.
func (t *serverTests) others(m *member, kind testKind) []*member {
	if !t.testable(m, kind) {
		return nil
	}
	others := slices.DeleteFunc(t.cluster.referencesFor(m), func(other *member) bool {
		return !t.testable(other, kind) || !t.cluster.sameVersion(m, other)
	})
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.SortStableFunc(others, func(a, b *member) int { return a.tests[kind].unservedAt.Compare(b.tests[kind].unservedAt) })
	return others
}
