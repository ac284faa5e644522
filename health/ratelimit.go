package health

import (
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

const (
	// idleGap is the time between two probes of a group in idle mode. A probe may take four requests.
	// With two discovery requests, an idle group thus sends at most twelve in any minute.
	idleGap = 31 * time.Second
	// unusedShare is the number of probes per interval that all unused targets share.
	unusedShare = 3
	// After a 429, the gap between a group's probes backs off exponentially from two probe intervals
	// to maxThrottleIntervals. It is reset after throttleResetIntervals without a 429.
	maxThrottleIntervals   = 15
	throttleResetIntervals = 30
)

// probeLimiter limits the probe rate of a whole group, regardless of its number of targets.
type probeLimiter struct {
	mu        sync.Mutex
	idle      bool
	last      time.Time     // start of the latest rate-limited probe
	gap       time.Duration // the current backoff after a 429
	throttled time.Time     // when a probe last got 429
}

// Rest turns idle mode on or off. In idle mode the group sends about two probes a minute, to each
// target in turn. Failures and [Group.ProbeNow] do not raise that rate.
func (g *Group) Rest(on bool) {
	g.limiter.mu.Lock()
	defer g.limiter.mu.Unlock()
	g.limiter.idle = on
}

// throttle records a 429 for a probe that started at began. Concurrent probes increase the backoff
// only once.
func (p *probeLimiter) throttle(began time.Time, interval time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case time.Since(p.throttled) >= throttleResetIntervals*interval:
		p.gap = 2 * interval
	case began.After(p.throttled):
		p.gap = backoff.Exponential(p.gap, maxThrottleIntervals*interval, 1)
	}
	p.last = time.Now()
	p.throttled = time.Now()
}

// reserveProbe returns how long the rate limit delays a probe that is due. If the result is not
// positive, the probe has been counted, and the caller must start it.
func (w *worker) reserveProbe() time.Duration {
	g := w.group
	p := &w.group.limiter
	targets := len(g.active())
	standby := w.onStandby()
	interval := g.config.Load().Interval
	unused := targets > unusedShare && g.options.Unused != nil && g.options.Unused(w.target.ID)
	p.mu.Lock()
	defer p.mu.Unlock()
	var gap time.Duration
	switch {
	case p.idle:
		gap = idleGap
		targets = len(g.targetSet.Load().list)
	case standby: // it has its own backoff, and must not delay the probes of the others
		return 0
	case w.requested && w.throttled:
		return time.Until(w.started.Add(interval))
	case w.requested: // a request waits for the result
		return 0
	case time.Since(p.throttled) < throttleResetIntervals*interval:
		gap = p.gap
	case unused:
		gap = interval / unusedShare
	default:
		return 0
	}
	wait := max(time.Until(p.last.Add(gap)), time.Until(w.lastLimited.Add(time.Duration(targets)*gap)))
	if wait <= 0 {
		p.last = time.Now()
		w.lastLimited = time.Now()
	}
	return wait
}
