package credcheck

import (
	"context"
	"errors"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/backoff"
	"github.com/kuberelay/kuberelay/internal/kube/whoami"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// maxPause is the longest time between two attempts of a [Trial].
const maxPause = 30 * time.Second

// Trial finds out whether impersonation with a credential has an effect at a cluster.
type Trial struct {
	// Version is compared with ==. When it changes, impersonation is tried again.
	Version any
	// Try returns the result of [whoami.Post.Try].
	Try func(context.Context) error
}

// ImpersonationIgnored reports whether the cluster is known to ignore the impersonation headers, and to run
// such requests as the credential's own user.
func (w Watched) ImpersonationIgnored() bool {
	_, ignored := w.monitor.ignored.Load(w.use)
	return ignored
}

var trialGuard = guard.At("trial of impersonation")

// RunTrials polls wanted until ctx ends, and starts each trial that is new or whose Version has changed. It
// does not use o.Check.
func (m *Monitor) RunTrials(ctx context.Context, o Options, wanted func(context.Context) map[Use]Trial) {
	type run struct {
		version any
		stop    func() // waits, so that an old result cannot replace a newer one
	}
	runs := map[Use]run{}
	defer func() {
		for _, r := range runs {
			r.stop()
		}
	}()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		trials := wanted(ctx)
		for use, r := range runs {
			trial, kept := trials[use]
			if !kept || trial.Version != r.version {
				r.stop()
				delete(runs, use)
			}
			if !kept {
				m.ignored.Delete(use)
			}
		}
		for use, trial := range trials {
			if _, begun := runs[use]; !begun {
				runs[use] = run{trial.Version, m.begin(ctx, o, use, trial)}
			}
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// begin repeats a trial in the background until the cluster is found to honour impersonation.
func (m *Monitor) begin(ctx context.Context, o Options, use Use, trial Trial) (stop func()) {
	ctx, cancel := context.WithCancel(ctx)
	var running sync.WaitGroup
	trialGuard.GoIn(&running, func() {
		for pause := interval / 4; !m.try(ctx, o, use, trial); pause = backoff.Next(pause, interval/4, maxPause) {
			select {
			case <-ctx.Done():
				return
			case <-time.After(pause):
			}
		}
	})
	return func() {
		cancel()
		running.Wait()
	}
}

// try makes one attempt. If it is inconclusive, the earlier result stays.
func (m *Monitor) try(ctx context.Context, o Options, use Use, trial Trial) (seen bool) {
	ctx, cancel := context.WithTimeout(ctx, maxPause)
	defer cancel()
	log := o.Log.With(zap.String("credential", use.Credential), zap.String("cluster", use.Cluster))
	event := func(text string) {
		o.Event(admin.Event{
			Kind: admin.EventCredential, Cluster: use.Cluster,
			Text: "impersonation with credential " + use.Credential + text,
		})
	}
	switch err := trial.Try(ctx); {
	case err == nil, errors.Is(err, whoami.ErrForbidden): // a refusal also shows that the headers arrived
		if _, was := m.ignored.LoadAndDelete(use); was {
			log.Info("the cluster no longer ignores impersonation")
			event(" is no longer ignored")
		}
		return true
	case errors.Is(err, whoami.ErrIgnored):
		if _, was := m.ignored.LoadOrStore(use, nil); !was {
			log.Error("requests that rely on impersonation are refused: "+whoami.Remedy, zap.Error(err))
			event(" is ignored")
		}
	default:
		log.Debug("cannot try impersonation yet", zap.Error(err))
	}
	return false
}
