package cluster

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A server can pass its probes and fail everything else. A client's error does not show that, because the client
// may be its cause. So the error only makes a test due, in which kuberelay sends a "test read" of its own: the
// request for the cluster's UID. A server fails the test if it fails that read before and after another server
// has served it. That opens its circuit breaker, and keeps it from closing.
//
// A test begins only after a probe has passed. Other servers are left to the health checks.

const (
	// longWait is how long a request may wait for its response headers before a test is due.
	longWait = time.Second
	// testInterval is the least time between the starts of two tests of a server whose breaker is closed.
	testInterval = 5 * time.Second
	// testReadTimeout is the time for each read. The last one has at least slowFactor times what the other
	// server took.
	testReadTimeout = time.Second
	slowFactor      = 5
	// overloadMemory is for how long one server's 429 or timeout excuses those of the others. Otherwise an
	// overloaded cluster would open its breakers in turn, as its load moves from server to server.
	overloadMemory = 5 * time.Minute
)

// serverTests decides when a cluster's servers are tested, runs the tests, and applies their results.
type serverTests struct {
	cluster *Cluster
	mu      sync.Mutex // guards each member's testState
}

// testState is what [serverTests] knows about one member.
type testState struct {
	due, running bool
	peer         string // whose report has made the test due, if any
	began        time.Time
	failed       bool // it has failed a test, and has served no test read since

	// From its test reads, including those in the tests of other servers.
	failedAt, overloadedAt time.Time
	retryAt                time.Time // when a Retry-After ends
}

// suspect makes a test of a server due, after a client's request has failed there, or a peer's breaker has opened.
func (t *serverTests) suspect(id, peer string) {
	m := t.cluster.member(id)
	if m == nil || t.breaker(m) != balancer.BreakerClosed {
		return
	}
	t.mu.Lock()
	wasDue := m.test.due
	mayBegin := m.test.mayBegin(false)
	m.test.due = true
	m.test.peer = cmp.Or(peer, m.test.peer)
	t.mu.Unlock()
	if !wasDue && mayBegin && len(t.others(m)) > 0 {
		t.cluster.group.ProbeNow(id)
	}
}

func (s *testState) mayBegin(halfOpen bool) bool {
	return !s.running && !time.Now().Before(s.retryAt) && (halfOpen || time.Since(s.began) >= testInterval)
}

func (t *serverTests) breaker(m *member) balancer.BreakerState {
	state, _ := t.cluster.pool.Breaker(m.upstream.ID)
	return state
}

// onProbe begins a test if one is due, or if the breaker is half-open. Where there can be no test, the probe
// decides about that breaker.
func (t *serverTests) onProbe(m *member, passed bool) {
	breaker := t.breaker(m)
	halfOpen := breaker == balancer.BreakerHalfOpen
	t.mu.Lock()
	wanted := m.test.due || halfOpen
	t.mu.Unlock()
	if !wanted {
		return
	}
	others := t.others(m)
	possible := passed && len(others) > 0 && breaker != balancer.BreakerOpen

	t.mu.Lock()
	begin := possible && m.test.mayBegin(halfOpen) && !time.Now().Before(others[0].test.retryAt)
	peer := m.test.peer
	if begin {
		m.test.running = true
		m.test.began = time.Now()
	}
	if begin || !passed || breaker != balancer.BreakerClosed { // otherwise it stays due, as until a second server is verified
		m.test.due = false
		m.test.peer = ""
	}
	t.mu.Unlock()

	if begin {
		t.cluster.tasks.run(func(ctx context.Context) { t.run(ctx, m, others[0], peer) })
	} else if !possible && halfOpen {
		t.cluster.pool.HalfOpenResult(m.upstream.ID, passed)
	}
}

// others returns the servers with which a server can be compared, those that have recently failed a test read
// last. There are none in idle mode, or for a kuberelay host, which tests its own servers.
func (t *serverTests) others(m *member) (others []*member) {
	c := t.cluster
	if c.usage.gate.Resting() || c.hosts.upstreams.Is(m.upstream.ID) {
		return nil
	}
	for _, s := range c.pool.Status() {
		other := c.member(s.ID)
		ready := other != nil && !other.onStandby() && c.group.State(s.ID) == health.Ready && s.Breaker == balancer.BreakerClosed
		if ready && !s.Draining && !c.hosts.upstreams.Is(s.ID) && !c.sameServer(m.upstream.ID, s.ID) && c.sameVersion(m, other) {
			others = append(others, other)
		}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	slices.SortStableFunc(others, func(a, b *member) int { return a.test.failedAt.Compare(b.test.failedAt) })
	return others
}

// run tests a server. It stops reading as soon as the server cannot fail the test.
func (t *serverTests) run(ctx context.Context, m, other *member, peer string) {
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		m.test.running = false
	}()
	r := t.read(ctx, m, testReadTimeout)
	if t.counts(m, r) {
		began := time.Now()
		if t.read(ctx, other, testReadTimeout).failure != "" {
			if t.allOthersFail(m) {
				t.cluster.pool.HalfOpenResult(m.upstream.ID, true)
			} else {
				t.suspect(m.upstream.ID, peer) // the next test asks another one
			}
			return
		}
		r = t.read(ctx, m, max(testReadTimeout, slowFactor*time.Since(began)))
	}
	if t.counts(m, r) && t.breaker(other) == balancer.BreakerClosed {
		t.fail(m, other, r, peer)
	} else if ctx.Err() == nil {
		t.pass(m, r)
	}
}

func (t *serverTests) fail(m, other *member, r testRead, peer string) {
	c := t.cluster
	id := m.upstream.ID
	t.mu.Lock()
	m.test.failed = true
	t.mu.Unlock()
	cause := fmt.Sprintf("it failed a test read (%s) that %s served", r.failure, other.upstream.ID)
	if peer != "" {
		cause += "; tested after a report from peer " + peer
	}
	c.pool.OpenBreaker(id, cause)
	if r.late {
		c.moveWaiting(id)
	}
}

func (t *serverTests) pass(m *member, r testRead) {
	t.mu.Lock()
	repaired := m.test.failed && r.failure == ""
	m.test.failed = m.test.failed && !repaired
	t.mu.Unlock()
	if repaired { // under the sticky policy, no client comes back to find that out
		forward.Comparisons(t.cluster.route).Repaired(m.upstream.ID)
	}
	t.cluster.pool.HalfOpenResult(m.upstream.ID, true)
}

// counts reports whether a read has failed, and not for an overload that another server shares. That does
// not excuse a server whose breaker a test has already opened, because keeping it open moves no load.
func (t *serverTests) counts(m *member, r testRead) bool {
	closed := t.breaker(m) == balancer.BreakerClosed
	t.mu.Lock()
	defer t.mu.Unlock()
	excusable := r.overloaded() && (closed || !m.test.failed)
	for _, other := range t.cluster.members.all() {
		if excusable && other.key != m.key && time.Since(other.test.overloadedAt) < overloadMemory {
			return false
		}
	}
	return r.failure != ""
}

// allOthersFail reports whether every server that a test could ask has failed a test read within a minute.
func (t *serverTests) allOthersFail(m *member) bool {
	others := t.others(m)
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(others) == 0 || time.Since(others[0].test.failedAt) < time.Minute
}

// testRead is the result of one read.
type testRead struct {
	failure         string // empty if the server has served it, or has refused it with a 401, 403 or 404
	late, throttled bool
	retryAfter      time.Duration
}

func (r testRead) overloaded() bool { return r.late || r.throttled }

var sendingTestRead = guard.At("test read")

// read sends a test read, and records its result. A late request may still finish, because cancelling it would
// close the probes' connection to a server that is only far away.
func (t *serverTests) read(ctx context.Context, m *member, timeout time.Duration) (r testRead) {
	result := make(chan testRead, 1)
	t.cluster.tasks.run(func(ctx context.Context) {
		var sent testRead // a panic does not count against the server
		sendingTestRead.Do(func() { sent = t.send(ctx, m) })
		result <- sent
	})
	select {
	case r = <-result:
	case <-time.After(timeout):
		r = testRead{failure: fmt.Sprint("no response within ", timeout.Round(100*time.Millisecond)), late: true}
	case <-ctx.Done():
	}
	if r.failure == "" || ctx.Err() != nil {
		return testRead{}
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	m.test.failedAt = time.Now()
	if r.retryAfter > 0 {
		m.test.retryAt = time.Now().Add(r.retryAfter)
	}
	if r.overloaded() {
		m.test.overloadedAt = time.Now()
	}
	return r
}

func (t *serverTests) send(ctx context.Context, m *member) testRead {
	uid, e, _ := t.cluster.readUID(ctx, m)
	if uid != "" || e.Withheld || e.Unauthenticated {
		return testRead{}
	}
	failure := strings.TrimPrefix(e.Error(), health.ErrIdentityUnknown.Error()+": ")
	_, failure, _ = strings.Cut(failure, " ") // without the server's URL
	return testRead{failure: failure, throttled: e.Throttled, retryAfter: e.RetryAfter}
}
