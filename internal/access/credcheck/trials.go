package credcheck

import (
	"context"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// maxPause is the time between two attempts of a [Trial] whose credential is in use, and their limit at one upstream.
const maxPause = 30 * time.Second

// Trial finds out whether impersonation with a credential has an effect at a cluster.
type Trial struct {
	// Version is compared with ==. When it changes, impersonation is tried again at once.
	Version any
	Try     Try
}

// trialRun schedules the attempts of one [Use]. Only the goroutine of [Monitor.RunTrials] changes it.
type trialRun struct {
	*impersonation
	log     *zap.Logger
	version any
	pause   time.Duration // between the last attempt and the next
	due     time.Time
	tried   map[string]bool // the upstreams that an attempt of this version has gone to

	attempt  *attempt // nil unless one is in flight, or has ended since the last tick
	reported bool     // the log says that impersonation is ignored
}

type attempt struct {
	cancel  context.CancelFunc
	done    chan struct{}
	honored bool // valid once done is closed
}

var trialGuard = guard.At("trial of impersonation")

// RunTrials polls wanted until ctx ends, and tries each trial that is new or whose Version has changed. It repeats that
// with exponential backoff until the cluster honors impersonation, and then every 30 s while requests rely on it. It
// does not use o.Check.
func (m *Monitor) RunTrials(ctx context.Context, o Options, wanted func(context.Context) map[Use]Trial) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	runs := map[Use]*trialRun{}
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		trials := wanted(ctx)
		for use, r := range runs {
			if _, kept := trials[use]; !kept {
				r.forget()
				delete(runs, use)
			}
		}
		for use, trial := range trials {
			r := runs[use]
			if r == nil {
				log := o.Log.With(zap.String("credential", use.Credential), zap.String("cluster", use.Cluster))
				r = &trialRun{impersonation: m.impersonationOf(use), log: log, version: trial.Version, tried: map[string]bool{}}
				runs[use] = r
			}
			r.update(trial.Version)
			r.report(o)
			if r.isDue() {
				r.begin(ctx, &attempts, trial.Try)
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// update schedules the next attempt, if the last one has ended or is outdated.
func (r *trialRun) update(version any) {
	if version != r.version {
		r.stop()
		r.version = version
		r.pause = 0
		r.due = time.Time{}
		clear(r.tried)
	}
	if r.attempt == nil {
		return
	}
	select {
	case <-r.attempt.done:
	default:
		return
	}
	r.pause = backoff.Next(r.pause, interval, maxPause)
	if r.attempt.honored {
		r.pause = maxPause
	}
	r.due = time.Now().Add(r.pause - interval) // the attempt has ended up to a tick ago
	r.attempt = nil
}

// isDue is true at once for an upstream that requests have begun to use. It is false for an idle credential whose backoff
// is over, unless its requests are refused.
func (r *trialRun) isDue() bool {
	used := r.usedAt.Load()
	switch {
	case r.attempt != nil:
		return false
	case used != nil && slices.ContainsFunc(*used, func(upstream string) bool { return !r.tried[upstream] }):
		return true
	case time.Now().Before(r.due):
		return false
	}
	return r.pause < maxPause || used != nil || r.reported
}

func (r *trialRun) begin(ctx context.Context, group *sync.WaitGroup, try Try) {
	ctx, cancel := context.WithCancel(ctx)
	a := &attempt{cancel: cancel, done: make(chan struct{})}
	r.attempt = a
	upstreams := r.takeUpstreams()
	for _, upstream := range upstreams {
		r.tried[upstream] = true
	}
	trialGuard.GoIn(group, func() { a.honored = r.tryAt(ctx, upstreams, try) }, cancel, func() { close(a.done) })
}

// tryAt reports whether all the upstreams honor impersonation.
func (r *trialRun) tryAt(ctx context.Context, upstreams []string, try Try) (honored bool) {
	honored = true
	for _, upstream := range upstreams {
		limited, cancel := context.WithTimeout(ctx, maxPause)
		err := try(limited, upstream)
		cancel()
		if !r.record(upstream, err) {
			r.log.Debug("impersonation is not confirmed", zap.String("upstream", upstream), zap.Error(err))
			honored = false
		}
	}
	return honored
}

// stop waits for the attempt in flight, so that its result cannot replace a newer one.
func (r *trialRun) stop() {
	if r.attempt != nil {
		r.attempt.cancel()
		<-r.attempt.done
		r.attempt = nil
	}
}

// forget drops the result for a credential that no longer impersonates. The name may return with another credential.
func (r *trialRun) forget() {
	r.stop()
	r.first.over.Store(false)
	r.ignored.Store(nil)
}

// report logs a change of the result, which a request's own attempt may have brought too.
func (r *trialRun) report(o Options) {
	ignored := r.ignored.Load()
	if r.reported == (ignored != nil) {
		return
	}
	r.reported = ignored != nil
	text := "impersonation with credential " + r.use.Credential
	if r.reported {
		text += " is ignored"
		r.log.Error("requests that rely on impersonation are refused: "+whoami.Remedy,
			zap.String("upstream", ignored.upstream), zap.Error(ignored.err))
	} else {
		text += " is no longer ignored"
		r.log.Info("the cluster no longer ignores impersonation")
	}
	o.Event(admin.Event{Kind: admin.EventCredential, Cluster: r.use.Cluster, Text: text})
}
