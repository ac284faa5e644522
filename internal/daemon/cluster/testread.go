package cluster

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
)

// A server can pass its probes and fail everything else. A client's error does not show that, because the client
// may be its cause. So kuberelay tests the server with a "test read" of its own, for the namespace kube-system.
// A server fails the test if it fails that read before and after another server has served it. That opens its
// circuit breaker, and keeps it from closing.
//
// testread_schedule.go says when a test begins, and testread_request.go sends the reads. testread_queue.go tells
// lost storage from a full queue.

// testKind says what serves a test's reads. A single test from storage would not do: a stall of all etcd would
// look like an overload, and a slow etcd would hide a broken server.
type testKind uint8

const (
	cacheTest   testKind = iota // the watch cache; a 429 or a slow response is a failure
	storageTest                 // etcd; a 429 or a slow response passes
	testKinds
)

var testParameters = [testKinds]struct {
	name    string
	timeout time.Duration // for the tested server
}{
	cacheTest:   {"a test read", promptRead},
	storageTest: {"a test read from storage", storageReadTimeout},
}

const (
	// promptRead is the time for the other server's read. The last read has at least slowFactor times what that took.
	promptRead         = time.Second
	slowFactor         = 5
	storageReadTimeout = 5 * time.Second
	// overloadMemory is for how long one server's 429 or timeout in a cache test excuses those of the others.
	// Otherwise an overloaded cluster would open its breakers in turn, as its load moves from server to server.
	overloadMemory = 5 * time.Minute
	// untestedHold is how long a failed test holds a breaker open while no read is sent, as in idle mode. Otherwise
	// a proxy would return to the server in each of its user's pauses.
	untestedHold = 10 * time.Minute
)

// serverTests decides when a cluster's servers are tested, runs the tests, and applies their results.
type serverTests struct {
	cluster *Cluster
	mu      sync.Mutex // guards each member's testStates
}

// testState is what [serverTests] knows about one member, for one kind of test.
type testState struct {
	due, running bool
	peer         string // whose report has made the test due, if any
	began        time.Time
	failed       bool      // it has failed a test, and has passed none since
	failingSince time.Time // since when it has failed every test; zero after one that showed no difference

	// From its test reads, including those in the tests of other servers.
	failedAt, overloadedAt time.Time
	unservedAt             time.Time // also after a read that does not count against it
	retryAt                time.Time // when a Retry-After ends
	pausedUntil            time.Time // see refusalPause
}

// state returns a copy of a member's state.
func (t *serverTests) state(m *member, kind testKind) testState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return m.tests[kind]
}

// hasFailed reports whether a member has failed a test of either kind, and not passed it since.
func (t *serverTests) hasFailed(m *member) bool {
	return t.state(m, cacheTest).failed || t.state(m, storageTest).failed
}

// failedReadWithin reports whether a member has recently failed a test read of either kind.
func (t *serverTests) failedReadWithin(m *member, d time.Duration) bool {
	return time.Since(t.state(m, cacheTest).failedAt) < d || time.Since(t.state(m, storageTest).failedAt) < d
}

// reset forgets a member's failed tests.
func (t *serverTests) reset(m *member) {
	for kind := range testKinds {
		t.clearFailure(m, kind)
	}
}

// endPauses allows the tests that a server has refused, because a new client certificate may have the permission.
func (t *serverTests) endPauses(m *member) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for kind := range testKinds {
		m.tests[kind].pausedUntil = time.Time{}
	}
}

// clearFailure keeps a member's failed tests of one kind from holding its breaker open.
func (t *serverTests) clearFailure(m *member, kind testKind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.tests[kind].failed = false
	m.tests[kind].failingSince = time.Time{}
}

// interruptFailures makes a member's next failed test count as its first.
func (t *serverTests) interruptFailures(m *member, kind testKind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.tests[kind].failingSince = time.Time{}
}

// test is one run of a test.
type test struct {
	*serverTests
	kind   testKind
	server *member
	other  *member // nil if there is none to compare with
	peer   string  // whose report has made the test due, if any
}

// run stops reading as soon as the server cannot fail the test.
func (t test) run(ctx context.Context) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	queue := t.newQueueCheck(t.server)
	timeout := testParameters[t.kind].timeout
	r := t.readServer(ctx, timeout, queue)
	if !t.counts(r) {
		t.noFailure(r)
		return
	}
	if t.other == nil {
		t.probeHeldOpen()
		return
	}
	theirs := t.read(ctx, t.other, t.kind, promptRead)
	if !theirs.served() {
		t.neitherServes(theirs)
		return
	}
	r = t.readServer(ctx, max(timeout, slowFactor*theirs.took), queue)
	if r.late && queue.mayQueue(ctx) {
		r = testRead{untested: true}
	}
	if t.counts(r) && t.cluster.breaker(t.other) == balancer.BreakerClosed {
		t.fail(r)
	} else {
		t.noFailure(r)
	}
}

// readServer sends a read to the tested server.
func (t test) readServer(ctx context.Context, timeout time.Duration, queue *queueCheck) testRead {
	if t.kind == storageTest && t.other != nil {
		stop := queue.accompany(ctx)
		defer stop()
	}
	return t.read(ctx, t.server, t.kind, timeout)
}

// counts reports whether a read has failed, for a reason that this test is meant to find.
func (t test) counts(r testRead) bool {
	switch {
	case r.failure == "":
		return false
	case t.kind == storageTest: // it takes long enough for the health checks to find a lost etcd or a frozen process
		return t.seemsReady(t.server)
	case !r.overloaded(), t.heldOpen(t.server): // keeping a breaker open moves no load
		return true
	}
	for _, other := range t.cluster.members.all() {
		if other.key != t.server.key && time.Since(t.state(other, cacheTest).overloadedAt) < overloadMemory {
			return false
		}
	}
	return true
}

func (t test) fail(r testRead) {
	c := t.cluster
	id := t.server.upstream.ID
	t.mu.Lock()
	s := &t.server.tests[t.kind]
	repeated := !s.failingSince.IsZero()
	if !repeated {
		s.failingSince = time.Now()
	}
	s.failed = true
	t.mu.Unlock()

	cause := fmt.Sprintf("it failed %s (%s) that %s served", testParameters[t.kind].name, r.failure, t.other.upstream.ID)
	if t.peer != "" {
		cause += "; tested after a report from peer " + t.peer
	}
	c.pool.OpenBreaker(id, cause)
	if r.late {
		c.openWork.moveWaiting(id, fault{"does not respond in time", cause})
	}
	if t.kind == storageTest {
		c.openWork.onStorageFailure(t.server, t.other, cause, repeated || r.late)
	}
}

// noFailure applies a test whose last read, r, does not count against the server.
func (t test) noFailure(r testRead) {
	hadFailed := t.hasFailed(t.server)
	passed := r.failure == "" && !r.untested
	t.interruptFailures(t.server, t.kind)
	if passed || r.refused || !t.failedReadWithin(t.server, untestedHold) {
		t.clearFailure(t.server, t.kind)
	}
	if passed && hadFailed && !t.hasFailed(t.server) {
		t.cluster.repaired(t.server.upstream.ID)
	}
	t.endTrial()
}

// neitherServes applies a test in which the other server has not served its read either.
func (t test) neitherServes(theirs testRead) {
	t.probeHeldOpen()
	allFail := !slices.ContainsFunc(t.others(t.server, t.kind), func(other *member) bool {
		return time.Since(t.state(other, t.kind).failedAt) >= time.Minute
	})
	switch {
	case t.kind == storageTest:
		t.interruptFailures(t.server, storageTest)
		if allFail && !theirs.overloaded() { // a slow etcd excuses nobody
			t.clearFailure(t.server, storageTest)
		}
		t.endTrial()
	case allFail:
		t.endTrial()
	default:
		t.suspect(t.server.upstream.ID, t.peer) // the next test asks another server
	}
}

// endTrial decides about a half-open breaker. The storage test comes first, and can only reopen it.
func (t test) endTrial() {
	if t.kind == cacheTest {
		t.cluster.pool.HalfOpenResult(t.server.upstream.ID, true)
	} else if t.state(t.server, storageTest).failed {
		t.cluster.pool.HalfOpenResult(t.server.upstream.ID, false)
	}
}
