package health

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// This file tracks the timeouts of one target. outlier.go compares the targets.

const (
	// lastResortSuffix is appended to the reason of a target that is kept as a last resort.
	lastResortSuffix = "; no other server is better"
	// detectionLag is how long a server is assumed to have been unresponsive before the first probe
	// that timed out. It is the default probe interval plus the maximum jitter.
	detectionLag = 2400 * time.Millisecond
	// stallThreshold is the probe latency above which the server is assumed to have stalled.
	stallThreshold = time.Second
)

func (m *stateMachine) countTimeouts(kind ResultKind, started time.Time) {
	switch kind {
	case Timeout, ConnectTimeout:
		if !m.timingOut() {
			m.timingOutSince = started
		}
		m.timeouts++
		if kind == ConnectTimeout {
			m.timeouts = 0
		}
	case Reset: // overloaded servers also reset connections, so the series continues
	default:
		m.timeouts = 0
		m.timingOutSince = time.Time{}
	}
}

// timingOut reports whether the latest samples were timeouts.
func (m *stateMachine) timingOut() bool { return !m.timingOutSince.IsZero() }

// lastResort reports whether the target has failed often enough to be DOWN, but stays in use because
// no sibling responds.
func (m *stateMachine) lastResort() bool {
	return m.state.usable() && m.failures >= m.config.UnhealthyThreshold
}

// keepAsLastResort reports whether a target that has reached UnhealthyThreshold should be DEGRADED
// instead of DOWN, as in Envoy's panic mode. This applies if it accepts connections but times out, and
// no sibling responds. A target that is already DOWN may be restarting, so it first needs
// UnhealthyThreshold consecutive timeouts.
func (m *stateMachine) keepAsLastResort(kind ResultKind, started, now time.Time, others siblings) bool {
	switch {
	case kind != Timeout || !m.trusted:
		return false
	case m.state == Down:
		return m.timeouts >= m.config.UnhealthyThreshold && !others.anyResponded(m.timingOutSince, now)
	}
	// Count only siblings that were serving before this probe started. Otherwise, after a cluster-wide
	// stall, the first target to recover would mark all the others DOWN.
	return !others.anyResponded(m.timingOutSince, started)
}

// connectionsHung reports whether the target is DOWN for a reason that also affects established
// connections. A closed port does not, because the server may be shutting down gracefully. Neither
// does a failed DNS lookup or cluster identity check.
func (m *stateMachine) connectionsHung() bool {
	switch {
	case m.state != Down, m.cause == Unprobed, m.cause == Refused, m.cause == Unresolved, m.cause == Unverified:
		return false
	case m.cause == NotReady:
		return m.successes == 0
	}
	return m.failures > 0
}

// LastResort reports whether a target's probes time out, and it stays in use only because no other
// target responds.
func (g *Group) LastResort(id string) bool {
	w := g.targetSet.Load().byID[id]
	return w != nil && w.published.Load().lastResort
}

// Contact returns the start of the target's probe in flight, and the time of its last successful
// request, accurate to 100 ms. Each is zero if there is none. Callers use them to notice an
// unresponsive server before the probe times out.
func (g *Group) Contact(id string) (probing, passed time.Time) {
	if w := g.targetSet.Load().byID[id]; w != nil {
		if at := w.probeStart.Load(); at != nil {
			probing = *at
		}
		if at := w.lastRequestSuccess.Load(); at != 0 {
			passed = time.Unix(0, at)
		}
	}
	return probing, passed
}

// HealthData returns the health data from which package silence computes a target's timeouts. It never
// blocks.
func (g *Group) HealthData(id string) silence.HealthData {
	var e silence.HealthData
	targets := g.targetSet.Load()
	self := targets.byID[id]
	if self != nil {
		e = self.published.Load().responsiveness
		passed := time.Unix(0, self.lastRequestSuccess.Load())
		if !e.SilentSince.IsZero() && passed.After(e.SilentSince) {
			e.SilentSince = passed
		}
	}
	e.Prompt = g.config.Load().Timeout / 4
	e.Alternative = slices.ContainsFunc(targets.list, func(w *worker) bool {
		return w != self && w.published.Load().status.State == Ready && !w.onStandby()
	})
	return e
}

// recordActivity updates lastActivity, unansweredSince and responsiveSince from a probe's result.
func (w *worker) recordActivity(r Result, now time.Time) {
	if !r.Kind.isTimeout() || r.handshakeDone {
		w.lastActivity = now
	}
	if r.Code != 0 && !w.unansweredSince.IsZero() {
		w.fresh = true // the outage may have delayed the last dial, so measure connectTime again
	}
	if !r.Kind.isUnanswered() {
		w.unansweredSince = time.Time{}
	} else if w.unansweredSince.IsZero() {
		w.unansweredSince = w.started
	}
	switch {
	case r.Kind != Pass && r.Kind != NotReady && r.Kind != ShuttingDown && r.Kind != Credential:
		w.responsiveSince = time.Time{}
	case w.responsiveSince.IsZero() || now.Sub(w.started) > stallThreshold:
		w.responsiveSince = now
	}
}

// responsiveness returns the part of [Group.HealthData] that depends only on this target's probes.
func (w *worker) responsiveness() silence.HealthData {
	e := silence.HealthData{
		AnsweringSince: w.responsiveSince, LastProbe: w.status.LastProbe,
		Down: w.machine.state == Down, Setup: w.connectTime,
	}
	if w.machine.timingOut() {
		e.SilentSince = w.machine.timingOutSince.Add(-detectionLag)
		if w.lastActivity.After(e.SilentSince) {
			e.SilentSince = w.lastActivity
		}
	}
	return e
}
