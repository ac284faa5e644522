package testread

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/idle"
)

// Kind says what serves a test's reads. A single test from storage would not do: a stall of all etcd would
// look like an overload, and a slow etcd would hide a broken server.
type Kind uint8

const (
	CacheTest   Kind = iota // the watch cache; a 429 or a slow response is a failure
	StorageTest             // etcd; a 429 or a slow response passes
	testKinds
)

var testParameters = [testKinds]struct {
	name    string
	timeout time.Duration // for the tested server
}{
	CacheTest:   {"a test read", promptRead},
	StorageTest: {"a test read from storage", storageReadTimeout},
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

// Tester decides when a cluster's servers are tested, runs the tests, and applies their results. All fields but
// Rest are required. Its methods are safe for concurrent use.
type Tester struct {
	Cluster  Cluster
	Breakers Breakers
	Health   Health
	OpenWork OpenWork
	Rest     *idle.Gate // no read is sent in idle mode

	mu sync.Mutex // guards each server's State
}

// State is what a [Tester] knows about one server. The zero value is that of an untested server.
type State struct{ tests [testKinds]testState }

// testState is the part of a [State] for one kind of test.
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

// state returns a copy of a server's state.
func (t *Tester) state(m *Server, kind Kind) testState {
	t.mu.Lock()
	defer t.mu.Unlock()
	return m.State.tests[kind]
}

// StorageFailures returns when a server last failed a read from storage, and since when it has failed every storage
// test. Either may be zero.
func (t *Tester) StorageFailures(m *Server) (lastRead, everyTestSince time.Time) {
	s := t.state(m, StorageTest)
	return s.failedAt, s.failingSince
}

func (t *Tester) breaker(m *Server) balancer.BreakerState {
	state, _ := t.Breakers.Breaker(m.ID)
	return state
}

// hasFailed reports whether a server has failed a test of either kind, and not passed it since.
func (t *Tester) hasFailed(m *Server) bool {
	return t.state(m, CacheTest).failed || t.state(m, StorageTest).failed
}

// failedReadWithin reports whether a server has recently failed a test read of either kind.
func (t *Tester) failedReadWithin(m *Server, d time.Duration) bool {
	return time.Since(t.state(m, CacheTest).failedAt) < d || time.Since(t.state(m, StorageTest).failedAt) < d
}

// Reset forgets a server's failed tests.
func (t *Tester) Reset(m *Server) {
	for kind := range testKinds {
		t.clearFailure(m, kind)
	}
}

// EndPauses allows the tests that a server has refused, because a new client certificate may have the permission.
func (t *Tester) EndPauses(m *Server) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for kind := range testKinds {
		m.State.tests[kind].pausedUntil = time.Time{}
	}
}

// clearFailure keeps a server's failed tests of one kind from holding its breaker open.
func (t *Tester) clearFailure(m *Server, kind Kind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.State.tests[kind].failed = false
	m.State.tests[kind].failingSince = time.Time{}
}

// interruptFailures makes a server's next failed test count as its first.
func (t *Tester) interruptFailures(m *Server, kind Kind) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m.State.tests[kind].failingSince = time.Time{}
}

// test is one run of a test.
type test struct {
	*Tester
	kind   Kind
	server *Server
	other  *Server // nil if there is none to compare with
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
	theirs := t.Read(ctx, t.other, t.kind, promptRead)
	if !theirs.served() {
		t.neitherServes(theirs)
		return
	}
	r = t.readServer(ctx, max(timeout, slowFactor*theirs.took), queue)
	if r.late && queue.mayQueue(ctx) {
		r = Result{untested: true}
	}
	if t.counts(r) && t.breaker(t.other) == balancer.BreakerClosed {
		t.fail(r)
	} else {
		t.noFailure(r)
	}
}

// readServer sends a read to the tested server.
func (t test) readServer(ctx context.Context, timeout time.Duration, queue *queueCheck) Result {
	if t.kind == StorageTest && t.other != nil {
		stop := queue.accompany(ctx)
		defer stop()
	}
	return t.Read(ctx, t.server, t.kind, timeout)
}

// counts reports whether a read has failed, for a reason that this test is meant to find.
func (t test) counts(r Result) bool {
	switch {
	case r.failure == "":
		return false
	case t.kind == StorageTest: // it takes long enough for the health checks to find a lost etcd or a frozen process
		return t.seemsReady(t.server)
	case !r.overloaded(), t.heldOpen(t.server): // keeping a breaker open moves no load
		return true
	}
	for _, other := range t.Cluster.Servers() {
		if other.Key != t.server.Key && time.Since(t.state(other, CacheTest).overloadedAt) < overloadMemory {
			return false
		}
	}
	return true
}

func (t test) fail(r Result) {
	id := t.server.ID
	t.mu.Lock()
	s := &t.server.State.tests[t.kind]
	repeated := !s.failingSince.IsZero()
	if !repeated {
		s.failingSince = time.Now()
	}
	s.failed = true
	t.mu.Unlock()

	cause := fmt.Sprintf("it failed %s (%s) that %s served", testParameters[t.kind].name, r.failure, t.other.ID)
	if t.peer != "" {
		cause += "; tested after a report from peer " + t.peer
	}
	t.Breakers.OpenBreaker(id, cause)
	if r.late {
		t.OpenWork.OnLateRead(id, cause)
	}
	if t.kind == StorageTest {
		t.OpenWork.OnStorageFailure(t.server, t.other, cause, repeated || r.late)
	}
}

// noFailure applies a test whose last read, r, does not count against the server.
func (t test) noFailure(r Result) {
	hadFailed := t.hasFailed(t.server)
	passed := r.failure == "" && !r.untested
	t.interruptFailures(t.server, t.kind)
	if passed || r.refused || !t.failedReadWithin(t.server, untestedHold) {
		t.clearFailure(t.server, t.kind)
	}
	if passed && hadFailed && !t.hasFailed(t.server) {
		t.Cluster.Repaired(t.server.ID)
	}
	t.endTrial()
}

// neitherServes applies a test in which the other server has not served its read either.
func (t test) neitherServes(theirs Result) {
	t.probeHeldOpen()
	allFail := !slices.ContainsFunc(t.others(t.server, t.kind), func(other *Server) bool {
		return time.Since(t.state(other, t.kind).failedAt) >= time.Minute
	})
	switch {
	case t.kind == StorageTest:
		t.interruptFailures(t.server, StorageTest)
		if allFail && !theirs.overloaded() { // a slow etcd excuses nobody
			t.clearFailure(t.server, StorageTest)
		}
		t.endTrial()
	case allFail:
		t.endTrial()
	default:
		t.Suspect(t.server.ID, t.peer) // the next test asks another server
	}
}

// endTrial decides about a half-open breaker. The storage test comes first, and can only reopen it.
func (t test) endTrial() {
	if t.kind == CacheTest {
		t.Breakers.HalfOpenResult(t.server.ID, true)
	} else if t.state(t.server, StorageTest).failed {
		t.Breakers.HalfOpenResult(t.server.ID, false)
	}
}
