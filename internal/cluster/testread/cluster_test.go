package testread

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// fakeCluster is everything that a [Tester] sees. A test changes it only while no task is running.
type fakeCluster struct {
	tests   *Tester
	members []*fakeMember
	ctx     context.Context
	tasks   sync.WaitGroup

	mu    sync.Mutex // guards calls, and the members' breakers and reads
	calls []string   // like "open a"
}

// fakeMember is READY and serves every read, until a test changes that.
type fakeMember struct {
	server    *Server
	state     health.State
	lastProbe health.ResultKind
	probeSent time.Time
	minor     uint // of its version
	breaker   balancer.BreakerState
	cause     string // of the breaker's opening

	exempt, noCredential, streams, requests bool

	readUID func(context.Context) (string, error)
	get     func(ctx context.Context, target string) health.Result
	reads   atomic.Int32
}

func newFakeCluster(t *testing.T, ids ...string) *fakeCluster {
	c := &fakeCluster{ctx: t.Context()}
	c.tests = &Tester{Cluster: c, Breakers: c, Health: c, OpenWork: c, Rest: new(idle.Gate)}
	t.Cleanup(c.tasks.Wait)
	for _, id := range ids {
		c.add(id)
	}
	return c
}

func (c *fakeCluster) add(id string) *fakeMember {
	m := &fakeMember{state: health.Ready, lastProbe: health.Pass, minor: 34, breaker: balancer.BreakerClosed}
	m.server = &Server{ID: id, Key: id, State: new(State), Member: m}
	m.readUID = func(context.Context) (string, error) { return "uid", nil }
	m.get = responds(http.StatusOK, 0)
	c.members = append(c.members, m)
	return m
}

// responds returns a [fakeMember.get] that connects at once, and responds after a delay.
func responds(code int, delay time.Duration) func(context.Context, string) health.Result {
	return func(ctx context.Context, _ string) health.Result {
		httptrace.ContextClientTrace(ctx).GotConn(httptrace.GotConnInfo{})
		if !wake.Sleep(ctx, nil, time.After(delay)) {
			return health.Result{Kind: health.Timeout}
		}
		return health.Result{Code: code}
	}
}

func (c *fakeCluster) member(id string) *fakeMember {
	for _, m := range c.members {
		if m.server.ID == id {
			return m
		}
	}
	return nil
}

func (c *fakeCluster) note(call string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
}

func (c *fakeCluster) Server(id string) *Server {
	if m := c.member(id); m != nil {
		return m.server
	}
	return nil
}

func (c *fakeCluster) Servers() (all []*Server) {
	for _, m := range c.members {
		all = append(all, m.server)
	}
	return all
}

func (c *fakeCluster) References(id string) []*Server {
	return slices.DeleteFunc(c.Servers(), func(s *Server) bool {
		breaker, _ := c.Breaker(s.ID)
		return s.ID == id || c.State(s.ID) != health.Ready || breaker != balancer.BreakerClosed
	})
}

func (c *fakeCluster) HasStreams(id string) bool          { return c.member(id).streams }
func (c *fakeCluster) Busy(id string) bool                { return c.member(id).streams || c.member(id).requests }
func (c *fakeCluster) Repaired(id string)                 { c.note("repaired " + id) }
func (c *fakeCluster) RunTask(task func(context.Context)) { c.tasks.Go(func() { task(c.ctx) }) }
func (c *fakeCluster) State(id string) health.State       { return c.member(id).state }
func (c *fakeCluster) HealthData(string) silence.HealthData {
	return silence.HealthData{Prompt: time.Second}
}
func (c *fakeCluster) ProbeNow(id string)      { c.note("probe " + id) }
func (c *fakeCluster) OnLateRead(id, _ string) { c.note("late " + id) }

func (c *fakeCluster) OnStorageFailure(s, other *Server, _ string, stayedWorse bool) {
	c.note(fmt.Sprintf("storage of %s beside %s %t", s.ID, other.ID, stayedWorse))
}

func (c *fakeCluster) Breaker(id string) (balancer.BreakerState, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.member(id).breaker, true
}

func (c *fakeCluster) OpenBreaker(id, cause string) {
	c.note("open " + id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.member(id).breaker = balancer.BreakerOpen
	c.member(id).cause = cause
}

func (c *fakeCluster) CloseBreaker(id string) {
	c.note("close " + id)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.member(id).breaker = balancer.BreakerClosed
}

func (c *fakeCluster) HalfOpenResult(id string, ok bool) {
	if state, _ := c.Breaker(id); state != balancer.BreakerHalfOpen {
		return
	}
	if ok {
		c.CloseBreaker(id)
	} else {
		c.OpenBreaker(id, "it failed a trial")
	}
}

func (m *fakeMember) LastProbe() health.Result                    { return health.Result{Kind: m.lastProbe} }
func (m *fakeMember) ProbeSent() time.Time                        { return m.probeSent }
func (m *fakeMember) Version() health.Version                     { return health.Version{Major: 1, Minor: m.minor} }
func (m *fakeMember) SameVersion(other Member) bool               { return m.Version() == other.Version() }
func (m *fakeMember) Exempt() bool                                { return m.exempt }
func (m *fakeMember) HasCredential(context.Context) (bool, error) { return !m.noCredential, nil }
func (m *fakeMember) Disconnect()                                 {}

func (m *fakeMember) Get(ctx context.Context, target string) health.Result {
	m.reads.Add(1)
	return m.get(ctx, target)
}

func (m *fakeMember) ReadUID(ctx context.Context) (uid string, failure health.IdentityError) {
	m.reads.Add(1)
	uid, err := m.readUID(ctx)
	if failed, ok := errors.AsType[*health.IdentityError](err); ok {
		failure = *failed
	}
	return uid, failure
}
