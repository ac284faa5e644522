package openwork

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

const (
	// steadyFor is how long the other server must have been READY.
	steadyFor = 10 * time.Second
	// A server that has failed a storage read within unsteadyMemory may share the fault. Beside it, a server has
	// to fail every test for worseThanUnsteady.
	unsteadyMemory    = 5 * time.Minute
	worseThanUnsteady = time.Minute
	// kmsCheckTTL is how long an API server repeats the result of a passed KMS check. When the KMS fails for all
	// servers, one may thus report it this much earlier than the others.
	//
	// Source: k8s.io/apiserver, kmsPluginHealthzPositiveTTL in pkg/server/options/encryptionconfig/config.go.
	kmsCheckTTL = 20 * time.Second
	// endInterval is how often a fault of storage or of the KMS may end a cluster's connections, because a fault can
	// follow the load.
	endInterval = 5 * time.Minute
	// moveTime lets moved watches leave their server, so that they do not count as ended.
	moveTime = 250 * time.Millisecond
)

// Mover moves or ends the requests and streams of a cluster's failing servers. All fields are required. Its methods
// are safe for concurrent use.
type Mover struct {
	Cluster Cluster
	Health  Health
	Tests   Tests
	Hooks   Hooks
	Log     *zap.Logger

	ending  atomic.Bool               // a task of [Mover.leave] is about to end connections
	endedAt atomic.Pointer[time.Time] // when one last did
	logged  logthrottle.Throttle
}

// State is what a [Mover] knows about one server. The zero value is that of a new server.
type State struct {
	lastPassed      atomic.Pointer[time.Time] // when a probe last got a 2xx
	kmsFailingSince atomic.Pointer[time.Time] // nil unless its KMS check fails
	movingWork      atomic.Bool               // a task of [Mover.run] is running
	testingQueue    atomic.Bool               // a task of [Mover.moveWatchesUnlessQueuing] is running
	resetting       atomic.Bool               // a task of [Mover.ResetPassthrough] is running
}

// fault is why work leaves a server.
type fault struct {
	summary string // follows [Cluster.Noun]
	reason  string // the evidence
}

// byHealth returns a fault that the health checks have found.
func (w *Mover) byHealth(id, summary string) fault {
	s, _ := w.Health.Status(id)
	return fault{summary, s.Reason}
}

// unresponsive returns the fault behind a failed or hanging probe.
func (w *Mover) unresponsive(id string) fault {
	m := w.Cluster.Server(id)
	switch {
	case w.Health.State(id) != health.Degraded: // beside a healthy server, only one that responds is DEGRADED
		return w.byHealth(id, "has stopped responding")
	case m != nil && m.Work.kmsFailingSince.Load() != nil:
		return w.byHealth(id, lostKMS)
	}
	return w.byHealth(id, "seems to have lost etcd")
}

const lostKMS = "has lost its KMS plugin"

// OnUnresponsive implements [health.Options.OnSilence].
func (w *Mover) OnUnresponsive(id string) {
	m := w.Cluster.Server(id)
	if m != nil {
		m.Connections.CloseIdle()
	}
	if w.Cluster.OnlyOlderBeside(id) {
		return // a delay does less harm than a wrong 404 from an older version
	}
	f := w.unresponsive(id)
	w.moveWaiting(id, f)
	if !w.Cluster.OtherTakesStreams(id) {
		return
	}
	if m != nil && w.Tests.Testable(m.Server, testread.CacheTest) && w.Tests.PassesProbesPromptly(m.Server) {
		w.moveWatchesUnlessQueuing(m, f)
		return
	}
	w.Cluster.RunTask(func(ctx context.Context) { w.moveWatches(ctx, id, f) })
}

// moveWatchesUnlessQueuing is for a server at which only requests are overdue. If they wait in a queue, its watches
// work, and a move would end those that no other server can continue.
func (w *Mover) moveWatchesUnlessQueuing(m *Server, f fault) {
	id := m.ID
	if !w.Cluster.HasStreams(id) || m.Work.testingQueue.Swap(true) {
		return
	}
	w.Cluster.RunTask(func(ctx context.Context) {
		defer m.Work.testingQueue.Store(false)
		mayQueue := w.Tests.MayQueue(ctx, m.Server)
		if !mayQueue && ctx.Err() == nil && w.Cluster.OtherTakesStreams(id) {
			w.moveWatches(ctx, id, f)
		}
		wake.Sleep(ctx, nil, time.After(testread.Interval)) // an overdue request is reported several times a second
	})
}

// ResetPassthrough implements [health.Options.OnResetPassthrough]. It waits while the balancer would send
// the clients back to the same server.
func (w *Mover) ResetPassthrough(id string) {
	m := w.Cluster.Server(id)
	state := w.Health.State(id)
	keptByVersion := state == health.Suspect && w.Cluster.OnlyOlderBeside(id)
	clientsWouldReturn := state != health.Down && (keptByVersion || !w.Cluster.OtherTakesStreams(id))
	if m == nil || clientsWouldReturn || m.Work.resetting.Swap(true) {
		return
	}
	f := w.unresponsive(id)
	w.Cluster.RunTask(func(ctx context.Context) {
		defer m.Work.resetting.Store(false)
		if n := w.Hooks.ResetPassthrough(ctx, id); n > 0 {
			w.log(id, f, "resetting its passthrough connections", zap.Int("connections", n))
		}
	})
}

// OnLostEtcd implements [health.Options.OnStale].
func (w *Mover) OnLostEtcd(id string) {
	f := w.unresponsive(id)
	w.run(id, func(ctx context.Context) {
		w.moveWaiting(id, f)
		w.endStreams(ctx, id, f)
	})
}

// OnUnverified moves the waiting requests of a server that passes its probes, but not its verification.
func (w *Mover) OnUnverified(id string) {
	w.moveWaiting(id, w.byHealth(id, "cannot be verified"))
}

// OnLateRead implements [testread.OpenWork].
func (w *Mover) OnLateRead(id, cause string) {
	w.moveWaiting(id, fault{"does not respond in time", cause})
}

// OnStorageFailure implements [testread.OpenWork].
func (w *Mover) OnStorageFailure(m, other *testread.Server, reason string, stayedWorse bool) {
	if !w.steadilyReady(other.ID) || w.failedStorageRecently(other) {
		_, since := w.Tests.StorageFailures(m)
		stayedWorse = !since.IsZero() && time.Since(since) >= worseThanUnsteady
	}
	w.leave(m.ID, fault{"cannot read from its storage", reason}, stayedWorse)
}

func (w *Mover) failedStorageRecently(m *testread.Server) bool {
	failedAt, _ := w.Tests.StorageFailures(m)
	return time.Since(failedAt) < unsteadyMemory
}

// OnProbe moves or ends the work of a server whose probes keep failing the KMS check.
func (w *Mover) OnProbe(m *Server, r health.Result) {
	if r.Code/100 == 2 {
		m.Work.lastPassed.Store(new(time.Now()))
	}
	if !slices.ContainsFunc(r.FailedChecks, isKMSCheck) {
		if r.Kind != health.Timeout { // a plugin that hangs makes some probes hang too
			m.Work.kmsFailingSince.Store(nil)
		}
		return
	}
	if since := m.Work.kmsFailingSince.Load(); since == nil {
		m.Work.kmsFailingSince.Store(new(time.Now()))
	} else if w.otherPassedAfter(m, since.Add(steadyFor)) {
		f := fault{lostKMS, r.Reason(w.Cluster.ProbePath())}
		w.leave(m.ID, f, w.otherPassedAfter(m, since.Add(kmsCheckTTL)))
	}
}

// isKMSCheck matches kms-provider-N, and kms-providers of a server that reloads its encryption configuration.
func isKMSCheck(name string) bool { return strings.HasPrefix(name, "kms-provider") }

// otherPassedAfter reports whether a steadily READY server has passed a probe after a time. It requests such
// probes, because an unused server gets few.
func (w *Mover) otherPassedAfter(m *Server, t time.Time) bool {
	if time.Now().Before(t) {
		return false
	}
	for _, other := range w.Cluster.References(m.ID) {
		if !w.steadilyReady(other.ID) || other.LastProbe().Code/100 != 2 { // a 403 hides the checks
			continue
		}
		if passed := other.Work.lastPassed.Load(); passed != nil && passed.After(t) {
			return true
		}
		w.Health.ProbeNow(other.ID)
	}
	return false
}

func (w *Mover) steadilyReady(id string) bool {
	s, _ := w.Health.Status(id)
	return s.State == health.Ready && time.Since(s.Since) >= steadyFor
}

// leave moves a server's watches. If it has stayed worse, and endInterval allows it, the rest ends.
func (w *Mover) leave(id string, f fault, stayedWorse bool) {
	w.run(id, func(ctx context.Context) {
		w.moveWatches(ctx, id, f)
		if !stayedWorse || !wake.Sleep(ctx, nil, time.After(moveTime)) || w.ending.Swap(true) {
			return
		}
		defer w.ending.Store(false)
		if time.Now().Before(w.nextEnd()) {
			w.logDelayed(id, f)
			return
		}
		if ended := w.endStreams(ctx, id, f); ended > 0 {
			w.endedAt.Store(new(time.Now()))
		}
	})
}

// run starts one task at a time for a server, if it has work that another can take.
func (w *Mover) run(id string, task func(context.Context)) {
	m := w.Cluster.Server(id)
	if m == nil || !w.Cluster.Busy(id) || !w.Cluster.OtherTakesStreams(id) || m.Work.movingWork.Swap(true) {
		return
	}
	w.Cluster.RunTask(func(ctx context.Context) {
		defer m.Work.movingWork.Store(false)
		task(ctx)
	})
}

// moveWaiting sends the requests that wait for an upstream's response headers to others, if they may be repeated.
func (w *Mover) moveWaiting(id string, f fault) {
	n := w.Hooks.Abandon(id)
	w.logMoved(id, f, "sending the requests that wait for it to others", "requests", n)
}

func (w *Mover) moveWatches(ctx context.Context, id string, f fault) {
	n := w.Hooks.MoveWatches(ctx, id)
	w.logMoved(id, f, "moving its watches to others", "watches", n)
}

func (w *Mover) endStreams(ctx context.Context, id string, f fault) (ended int) {
	ended = w.Hooks.EndStale(ctx, id, "the "+w.Cluster.Noun()+" "+f.summary)
	if ended > 0 {
		w.log(id, f, "closing its passthrough connections and remaining watches", zap.Int("streams", ended))
	}
	return ended
}

// logDelayed says why passthrough connections stay. It is rate-limited.
func (w *Mover) logDelayed(id string, f fault) {
	if !w.Cluster.HasPassthrough(id) {
		return
	}
	if _, due := w.logged.Due(id, time.Now()); due {
		w.log(id, f, "closing nothing yet, because connections were closed recently", zap.Time("until", w.nextEnd()))
	}
}

// nextEnd returns the earliest time at which streams may be ended again.
func (w *Mover) nextEnd() time.Time {
	if ended := w.endedAt.Load(); ended != nil {
		return ended.Add(endInterval)
	}
	return time.Time{}
}

// logMoved is rate-limited.
func (w *Mover) logMoved(id string, f fault, action, kind string, n int) {
	if n == 0 {
		return
	}
	if _, due := w.logged.Due(id+kind, time.Now()); due {
		w.log(id, f, action, zap.Int(kind, n))
	}
}

func (w *Mover) log(id string, f fault, action string, count zap.Field) {
	w.Log.Info(w.Cluster.Noun()+" "+f.summary+"; "+action, zap.String("upstream", id), count, zap.String("reason", f.reason))
}
