package cluster

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/atomicvalue"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// This file says when open work leaves a server that is not DOWN. Watches that can be resumed move as soon as the
// server is worse than a healthy one. Other watches and passthrough connections end only once it has stayed worse
// than a steadily healthy one, because their clients notice that.
//
//	the server            worse                   has stayed worse
//	is unresponsive       an overdue probe        3.3 s without data; only passthrough connections end
//	has lost etcd         a failed etcd check     for 4.4 s
//	fails storage reads   a failed storage test   a second one, or one that has timed out
//	has lost its KMS      a failed check for 10 s for 20 s
//
// Package health measures the first two rows. Followed logs, exec sessions and writes always stay: the first two
// need neither etcd nor a key, and another server may not reach their kubelet.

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
	// endInterval is how often the last two rows may end a cluster's connections, because a fault can follow the load.
	endInterval = 5 * time.Minute
	// moveTime lets moved watches leave their server, so that they do not count as ended.
	moveTime = 250 * time.Millisecond
)

// openWork moves or ends the requests and streams of a cluster's failing servers.
type openWork struct {
	cluster *Cluster
	ending  atomic.Bool                  // a task of [openWork.leave] is about to end connections
	endedAt atomicvalue.Value[time.Time] // when one last did
	logged  logthrottle.Throttle
}

// fault is why work leaves a server.
type fault struct {
	summary string // follows the words "API server"
	reason  string // the evidence
}

// byHealth returns a fault that the health checks have found.
func (w *openWork) byHealth(id, summary string) fault {
	s, _ := w.cluster.group.Status(id)
	return fault{summary, s.Reason}
}

// unresponsive returns the fault behind a failed or hanging probe.
func (w *openWork) unresponsive(id string) fault {
	m := w.cluster.member(id)
	switch {
	case w.cluster.group.State(id) != health.Degraded: // beside a healthy server, only one that responds is DEGRADED
		return w.byHealth(id, "has stopped responding")
	case m != nil && !m.kmsFailingSince.Load().IsZero():
		return w.byHealth(id, lostKMS)
	}
	return w.byHealth(id, "seems to have lost etcd")
}

const lostKMS = "has lost its KMS plugin"

// onUnresponsive implements [health.Options.OnSilence].
func (w *openWork) onUnresponsive(id string) {
	c := w.cluster
	m := c.member(id)
	if m != nil {
		m.upstream.CloseIdle()
	}
	if c.pool.OnlyOlderBeside(id) {
		return // a delay does less harm than a wrong 404 from an older version
	}
	f := w.unresponsive(id)
	w.moveWaiting(id, f)
	if !c.otherTakesStreams(id) {
		return
	}
	if m != nil && c.tests.testable(m, cacheTest) && c.tests.passesProbesPromptly(m) {
		w.moveWatchesUnlessQueuing(m, f)
		return
	}
	c.tasks.run(func(ctx context.Context) { w.moveWatches(ctx, id, f) })
}

// moveWatchesUnlessQueuing is for a server at which only requests are overdue. If they wait in a queue, its watches
// work, and a move would end those that no other server can continue.
func (w *openWork) moveWatchesUnlessQueuing(m *member, f fault) {
	c := w.cluster
	id := m.upstream.ID
	if !c.hasStreams(id) || m.testingQueue.Swap(true) {
		return
	}
	c.tasks.run(func(ctx context.Context) {
		defer m.testingQueue.Store(false)
		mayQueue := c.tests.newQueueCheck(m).readCache(ctx)
		if !mayQueue && ctx.Err() == nil && c.otherTakesStreams(id) {
			w.moveWatches(ctx, id, f)
		}
		wake.Sleep(ctx, nil, time.After(testInterval)) // an overdue request is reported several times a second
	})
}

// resetPassthrough implements [health.Options.OnResetPassthrough]. It waits while the balancer would send
// the clients back to the same server.
func (w *openWork) resetPassthrough(id string) {
	c := w.cluster
	m := c.member(id)
	state := c.group.State(id)
	keptByVersion := state == health.Suspect && c.pool.OnlyOlderBeside(id)
	clientsWouldReturn := state != health.Down && (keptByVersion || !c.otherTakesStreams(id))
	if m == nil || clientsWouldReturn || m.resetting.Swap(true) {
		return
	}
	f := w.unresponsive(id)
	c.tasks.run(func(ctx context.Context) {
		defer m.resetting.Store(false)
		if n := c.hooks.ResetPassthrough(ctx, id); n > 0 {
			w.log(id, f, "resetting its passthrough connections", zap.Int("connections", n))
		}
	})
}

// onLostEtcd implements [health.Options.OnStale].
func (w *openWork) onLostEtcd(id string) {
	f := w.unresponsive(id)
	w.run(id, func(ctx context.Context) {
		w.moveWaiting(id, f)
		w.endStreams(ctx, id, f)
	})
}

// onStorageFailure is called after a server has failed a storage test beside another.
func (w *openWork) onStorageFailure(m, other *member, reason string, stayedWorse bool) {
	tests := &w.cluster.tests
	steady := w.steadilyReady(other) && time.Since(tests.state(other, storageTest).failedAt) >= unsteadyMemory
	if !steady {
		since := tests.state(m, storageTest).failingSince
		stayedWorse = !since.IsZero() && time.Since(since) >= worseThanUnsteady
	}
	w.leave(m.upstream.ID, fault{"cannot read from its storage", reason}, stayedWorse)
}

// onProbe applies the row for the KMS.
func (w *openWork) onProbe(m *member, r health.Result) {
	if r.Code/100 == 2 {
		m.lastPassed.Store(time.Now())
	}
	if !slices.ContainsFunc(r.FailedChecks, isKMSCheck) {
		if r.Kind != health.Timeout { // a plugin that hangs makes some probes hang too
			m.kmsFailingSince.Store(time.Time{})
		}
		return
	}
	if since := m.kmsFailingSince.Load(); since.IsZero() {
		m.kmsFailingSince.Store(time.Now())
	} else if w.otherPassedAfter(m, since.Add(steadyFor)) {
		f := fault{lostKMS, r.Reason(w.cluster.config.Load().HealthCheck.Path)}
		w.leave(m.upstream.ID, f, w.otherPassedAfter(m, since.Add(kmsCheckTTL)))
	}
}

// isKMSCheck matches kms-provider-N, and kms-providers of a server that reloads its encryption configuration.
func isKMSCheck(name string) bool { return strings.HasPrefix(name, "kms-provider") }

// otherPassedAfter reports whether a steadily READY server has passed a probe after a time. It requests such
// probes, because an unused server gets few.
func (w *openWork) otherPassedAfter(m *member, t time.Time) bool {
	if time.Now().Before(t) {
		return false
	}
	for _, other := range w.cluster.referencesFor(m) {
		if !w.steadilyReady(other) || other.lastProbe.Load().Code/100 != 2 { // a 403 hides the checks
			continue
		}
		if other.lastPassed.Load().After(t) {
			return true
		}
		w.cluster.group.ProbeNow(other.upstream.ID)
	}
	return false
}

func (w *openWork) steadilyReady(m *member) bool {
	s, _ := w.cluster.group.Status(m.upstream.ID)
	return s.State == health.Ready && time.Since(s.Since) >= steadyFor
}

// leave moves a server's watches. If it has stayed worse, and endInterval allows it, the rest ends.
func (w *openWork) leave(id string, f fault, stayedWorse bool) {
	w.run(id, func(ctx context.Context) {
		w.moveWatches(ctx, id, f)
		if !stayedWorse || !wake.Sleep(ctx, nil, time.After(moveTime)) || w.ending.Swap(true) {
			return
		}
		defer w.ending.Store(false)
		if time.Since(w.endedAt.Load()) < endInterval {
			w.logDelayed(id, f)
			return
		}
		if ended := w.endStreams(ctx, id, f); ended > 0 {
			w.endedAt.Store(time.Now())
		}
	})
}

// run starts one task at a time for a server, if it has work that another can take.
func (w *openWork) run(id string, task func(context.Context)) {
	c := w.cluster
	m := c.member(id)
	if m == nil || !c.busy(id) || !c.otherTakesStreams(id) || m.movingWork.Swap(true) {
		return
	}
	c.tasks.run(func(ctx context.Context) {
		defer m.movingWork.Store(false)
		task(ctx)
	})
}

// moveWaiting sends the requests that wait for an upstream's response headers to others, if they may be repeated.
func (w *openWork) moveWaiting(id string, f fault) {
	n := w.cluster.hooks.Abandon(id)
	w.logMoved(id, f, "sending the requests that wait for it to others", "requests", n)
}

func (w *openWork) moveWatches(ctx context.Context, id string, f fault) {
	n := w.cluster.hooks.MoveWatches(ctx, id)
	w.logMoved(id, f, "moving its watches to others", "watches", n)
}

func (w *openWork) endStreams(ctx context.Context, id string, f fault) (ended int) {
	ended = w.cluster.hooks.EndStale(ctx, id, "the API server "+f.summary)
	if ended > 0 {
		w.log(id, f, "closing its passthrough connections and remaining watches", zap.Int("streams", ended))
	}
	return ended
}

// logDelayed says why passthrough connections stay. It is rate-limited.
func (w *openWork) logDelayed(id string, f fault) {
	if !w.cluster.hasPassthrough(id) {
		return
	}
	if _, due := w.logged.Due(id, time.Now()); due {
		w.log(id, f, "closing nothing yet, because connections were closed recently", zap.Time("until", w.endedAt.Load().Add(endInterval)))
	}
}

// logMoved is rate-limited.
func (w *openWork) logMoved(id string, f fault, action, kind string, n int) {
	if n == 0 {
		return
	}
	if _, due := w.logged.Due(id+kind, time.Now()); due {
		w.log(id, f, action, zap.Int(kind, n))
	}
}

func (w *openWork) log(id string, f fault, action string, count zap.Field) {
	w.cluster.log.Info("API server "+f.summary+"; "+action, zap.String("upstream", id), count, zap.String("reason", f.reason))
}
