package health

import (
	"net/url"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// workerSnapshot is an immutable copy of a worker's state for other goroutines.
type workerSnapshot struct {
	status         Status
	lastResponse   probeResponse
	lastResort     bool // see [stateMachine.lastResort]
	responsiveness silence.HealthData

	// Inputs of the outlier detector. All but overdue and etcd are described at [stateMachine].
	overdue                   overdue
	etcd                      etcdFailure
	connectionsHung           bool
	failingSince, lastFailure time.Time

	// Further inputs of the passthrough detector, which are described at [worker].
	unansweredSince time.Time
	silenceLimit    time.Duration
}

// publishAndNotify publishes the state, calls OnTransition, and wakes the outlier detector.
func (w *worker) publishAndNotify() {
	g := w.group
	m := &w.machine
	transitions := m.transitions
	m.transitions = nil
	w.publish()
	for _, t := range transitions {
		if g.options.OnTransition != nil {
			g.options.OnTransition(t)
		}
	}
	w.reported.Store(w.published.Load())
	signal(g.sampled)
	if len(transitions) == 0 || m.state.usable() {
		return
	}
	others := g.siblingsOf(w)
	needsReplacement := m.connectionsHung() && !others.anyResponded(m.failingSince, m.lastFailure)
	if !others.usable || needsReplacement {
		g.probeSiblings(w) // one of them may be able to take over
	}
}

func (w *worker) publish() {
	m := &w.machine
	s := w.status
	s.State = m.state
	s.Since = m.since
	s.Reason = m.reason.text
	s.Diagnosis = m.reason.diagnosis
	s.Cause = m.cause
	s.Starting = m.notReady > 0 && m.starting(time.Now())
	resp := w.lastResponse
	degradedButResponding := m.state == Degraded && resp.kind == NotReady
	if m.state == Ready || degradedButResponding {
		resp.servingSince = m.since
		if w.recoveredAt.After(m.since) { // timeouts do not reset m.since for a DEGRADED target
			resp.servingSince = w.recoveredAt
		}
	}
	w.published.Store(&workerSnapshot{
		status: s, lastResponse: resp, lastResort: m.lastResort(), responsiveness: w.responsiveness(),
		overdue: w.currentOverdue(), etcd: w.etcd, connectionsHung: m.connectionsHung(),
		failingSince: m.failingSince, lastFailure: m.lastFailure,
		unansweredSince: w.unansweredSince, silenceLimit: w.silenceLimit(),
	})
}

// address formats a URL without its user information and query, which may contain secrets.
func address(u *url.URL) string {
	if u == nil {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}
