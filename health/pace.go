package health

import (
	"context"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/backoff"
)

const (
	// restGap is the time between any two probes of a group that rests. A probe may need four
	// requests, so with two lookups of servers that makes at most twelve in any minute.
	restGap = 31 * time.Second
	// unusedShare is how many targets' worth of probes all unused targets get together.
	unusedShare = 3
	// After a 429, the time between any two probes begins at two intervals, and doubles up to
	// maxThrottle intervals. That ends after throttleFor intervals without a 429.
	maxThrottle = 15
	throttleFor = 30
)

// pacer bounds the probes of a whole group, however many targets it has.
type pacer struct {
	mu        sync.Mutex
	resting   bool
	last      time.Time     // when the latest paced probe began
	gap       time.Duration // between two probes after a 429
	throttled time.Time     // when a probe last got 429
}

// Rest says whether clients have stopped using the cluster. While they have, the targets take turns
// for one probe every half minute, even if they fail or somebody asks for a probe.
func (g *Group) Rest(on bool) {
	g.pacer.mu.Lock()
	defer g.pacer.mu.Unlock()
	g.pacer.resting = on
}

// throttle slows the probes down, after one that began at the given time has got 429.
func (p *pacer) throttle(began time.Time, interval time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case time.Since(p.throttled) >= throttleFor*interval:
		p.gap = 2 * interval
	case began.After(p.throttled):
		p.gap = backoff.Exponential(p.gap, maxThrottle*interval, 1)
	}
	p.last, p.throttled = time.Now(), time.Now()
}

// delay returns how long a probe that is due still has to wait. If the result is not positive, the
// probe must begin.
func (w *watcher) delay() time.Duration {
	g, p := w.group, &w.group.pacer
	targets, interval := len(g.targetSet.Load().list), g.config.Load().Interval
	unused := targets > unusedShare && g.options.Unused != nil && g.options.Unused(w.target.ID)
	p.mu.Lock()
	defer p.mu.Unlock()
	var gap time.Duration
	switch {
	case p.resting:
		gap = restGap
	case w.asked && w.throttled:
		return time.Until(w.started.Add(interval))
	case w.asked: // a request waits for the result
		return 0
	case time.Since(p.throttled) < throttleFor*interval:
		gap = p.gap
	case unused:
		gap = interval / unusedShare
	default:
		return 0
	}
	wait := max(time.Until(p.last.Add(gap)), time.Until(w.turn.Add(time.Duration(targets)*gap)))
	if wait <= 0 {
		p.last, w.turn = time.Now(), time.Now()
	}
	return wait
}

// AwaitProbe waits until a target has passed a probe since the given time, has failed one, or has
// changed its state. It reports whether it had to wait.
func (g *Group) AwaitProbe(ctx context.Context, id string, since time.Time) (waited bool) {
	const poll = 5 * time.Millisecond
	for was := g.State(id); ctx.Err() == nil; waited = true {
		w := g.targetSet.Load().byID[id]
		if w == nil {
			break
		}
		if s := w.published.Load().status; w.probePassed.Load() >= since.UnixNano() || !s.LastProbe.Before(since) || s.State != was {
			break
		}
		if w.probing.Load() == nil {
			w.probeNow()
		}
		select {
		case <-time.After(poll):
		case <-ctx.Done():
		}
	}
	return waited
}
