package openwork

import (
	"context"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
)

// fakeCluster is everything that a [Mover] sees: the servers a and b, which have been READY for an hour. Server a
// has work of every kind. A test runs in a bubble, and changes the fields only after [fakeCluster.want].
type fakeCluster struct {
	t       *testing.T
	mover   *Mover
	logs    *observer.ObservedLogs
	servers map[string]*fakeServer

	idle, otherTakesNothing, onlyOlder bool
	probesPass, queues                 bool

	mu    sync.Mutex
	calls []string // like "move watches a"; guarded by mu
}

type fakeServer struct {
	testread.Member // only for the methods that a mover does not call
	work            State
	status          health.Status
	probe           health.Result

	failedRead, failingSince time.Time // of its storage
}

func (s *fakeServer) LastProbe() health.Result { return s.probe }
func (s *fakeServer) CloseIdle()               {}

// withMover runs a test in a bubble.
func withMover(t *testing.T, name string, test func(*fakeCluster)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			ready := health.Status{State: health.Ready, Since: time.Now().Add(-time.Hour)}
			c := &fakeCluster{t: t, logs: logs, servers: map[string]*fakeServer{"a": {status: ready}, "b": {status: ready}}}
			c.mover = &Mover{Cluster: c, Health: c, Tests: c, Log: zap.New(core), Hooks: Hooks{
				Abandon:          func(id string) int { return c.note("abandon " + id) },
				MoveWatches:      func(_ context.Context, id string) int { return c.note("move watches " + id) },
				EndStale:         func(_ context.Context, id, why string) int { return c.note("end " + id + ": " + why) },
				ResetPassthrough: func(_ context.Context, id string) int { return c.note("reset " + id) },
			}}
			test(c)
		})
	})
}

func (c *fakeCluster) note(call string) (work int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
	return 1
}

// pass advances the bubble's clock.
func (*fakeCluster) pass(d time.Duration) { time.Sleep(d) }

// want lets a second pass, and compares the calls since the last comparison.
func (c *fakeCluster) want(calls ...string) {
	c.t.Helper()
	synctest.Sleep(time.Second)
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.calls, calls) {
		c.t.Errorf("the calls are %q, want %q", c.calls, calls)
	}
	c.calls = nil
}

// probe reports a probe's result. It has passed unless a check has failed.
func (c *fakeCluster) probe(id string, failedChecks ...string) {
	r := health.Result{Kind: health.Pass, Code: http.StatusOK}
	if len(failedChecks) > 0 {
		r = health.Result{Kind: health.NotReady, Code: http.StatusInternalServerError, FailedChecks: failedChecks}
	}
	c.servers[id].probe = r
	c.mover.OnProbe(c.Server(id), r)
}

func (c *fakeCluster) Server(id string) *Server {
	s := c.servers[id]
	if s == nil {
		return nil
	}
	return &Server{Server: &testread.Server{ID: id, Member: s}, Work: &s.work, Connections: s}
}

func (c *fakeCluster) References(string) []*Server        { return []*Server{c.Server("b")} }
func (c *fakeCluster) Noun() string                       { return "API server" }
func (c *fakeCluster) OtherTakesStreams(string) bool      { return !c.otherTakesNothing }
func (c *fakeCluster) OnlyOlderBeside(string) bool        { return c.onlyOlder }
func (c *fakeCluster) HasPassthrough(string) bool         { return !c.idle }
func (c *fakeCluster) HasStreams(string) bool             { return !c.idle }
func (c *fakeCluster) Busy(string) bool                   { return !c.idle }
func (c *fakeCluster) ProbePath() string                  { return "/readyz" }
func (c *fakeCluster) RunTask(task func(context.Context)) { go task(c.t.Context()) }

func (c *fakeCluster) State(id string) health.State           { return c.servers[id].status.State }
func (c *fakeCluster) Status(id string) (health.Status, bool) { return c.servers[id].status, true }
func (c *fakeCluster) ProbeNow(id string)                     { c.note("probe " + id) }

func (c *fakeCluster) Testable(*testread.Server, testread.Kind) bool { return true }
func (c *fakeCluster) PassesProbesPromptly(*testread.Server) bool    { return c.probesPass }

func (c *fakeCluster) MayQueue(_ context.Context, s *testread.Server) bool {
	c.note("check queue " + s.ID)
	return c.queues
}

func (c *fakeCluster) StorageFailures(s *testread.Server) (lastRead, everyTestSince time.Time) {
	return c.servers[s.ID].failedRead, c.servers[s.ID].failingSince
}
