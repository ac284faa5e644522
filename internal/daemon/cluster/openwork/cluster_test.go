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
	"github.com/kuberelay/kuberelay/internal/daemon/cluster/testread"
)

// fakeMoving is everything that a [Mover] sees: the servers a and b, which have been READY for an hour. Server a
// has work of every kind. A test runs in a bubble, and changes the fields only after [fakeMoving.want].
type fakeMoving struct {
	t       *testing.T
	mover   *Mover
	logs    *observer.ObservedLogs
	servers map[string]*fakeWorker

	idle, otherTakesNothing, onlyOlder bool
	probesPass, queues                 bool

	mu    sync.Mutex
	calls []string // like "move watches a"; guarded by mu
}

type fakeWorker struct {
	testread.Member // only for the methods that a mover does not call
	work            State
	status          health.Status
	probe           health.Result

	failedRead, failingSince time.Time // of its storage
}

func (s *fakeWorker) LastProbe() health.Result { return s.probe }
func (s *fakeWorker) CloseIdle()               {}

// withMover runs a test in a bubble.
func withMover(t *testing.T, name string, test func(*fakeMoving)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			core, logs := observer.New(zap.InfoLevel)
			ready := health.Status{State: health.Ready, Since: time.Now().Add(-time.Hour)}
			c := &fakeMoving{t: t, logs: logs, servers: map[string]*fakeWorker{"a": {status: ready}, "b": {status: ready}}}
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

func (c *fakeMoving) note(call string) (work int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.calls = append(c.calls, call)
	return 1
}

// want lets a second pass, and compares the calls since the last comparison.
func (c *fakeMoving) want(calls ...string) {
	c.t.Helper()
	time.Sleep(time.Second)
	synctest.Wait()
	c.mu.Lock()
	defer c.mu.Unlock()
	if !slices.Equal(c.calls, calls) {
		c.t.Errorf("the calls are %q, want %q", c.calls, calls)
	}
	c.calls = nil
}

// probe reports a probe's result. It has passed unless a check has failed.
func (c *fakeMoving) probe(id string, failedChecks ...string) {
	r := health.Result{Kind: health.Pass, Code: http.StatusOK}
	if len(failedChecks) > 0 {
		r = health.Result{Kind: health.NotReady, Code: http.StatusInternalServerError, FailedChecks: failedChecks}
	}
	c.servers[id].probe = r
	c.mover.OnProbe(c.Server(id), r)
}

func (c *fakeMoving) Server(id string) *Server {
	s := c.servers[id]
	if s == nil {
		return nil
	}
	return &Server{Server: &testread.Server{ID: id, Member: s}, Work: &s.work, Connections: s}
}

func (c *fakeMoving) References(string) []*Server   { return []*Server{c.Server("b")} }
func (c *fakeMoving) OtherTakesStreams(string) bool { return !c.otherTakesNothing }
func (c *fakeMoving) OnlyOlderBeside(string) bool   { return c.onlyOlder }
func (c *fakeMoving) HasPassthrough(string) bool    { return !c.idle }
func (c *fakeMoving) HasStreams(string) bool        { return !c.idle }
func (c *fakeMoving) Busy(string) bool              { return !c.idle }
func (c *fakeMoving) ProbePath() string             { return "/readyz" }
func (c *fakeMoving) Go(task func(context.Context)) { go task(c.t.Context()) }

func (c *fakeMoving) State(id string) health.State           { return c.servers[id].status.State }
func (c *fakeMoving) Status(id string) (health.Status, bool) { return c.servers[id].status, true }
func (c *fakeMoving) ProbeNow(id string)                     { c.note("probe " + id) }

func (c *fakeMoving) Testable(*testread.Server, testread.Kind) bool { return true }
func (c *fakeMoving) PassesProbesPromptly(*testread.Server) bool    { return c.probesPass }

func (c *fakeMoving) MayQueue(_ context.Context, s *testread.Server) bool {
	c.note("check queue " + s.ID)
	return c.queues
}

func (c *fakeMoving) StorageFailures(s *testread.Server) (lastRead, everyTestSince time.Time) {
	return c.servers[s.ID].failedRead, c.servers[s.ID].failingSince
}
