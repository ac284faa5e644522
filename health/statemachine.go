package health

import (
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

const (
	// connectThreshold is the number of consecutive Refused or Unreachable samples that mark a target
	// DOWN. It is low because these errors are unambiguous, unlike timeouts.
	connectThreshold = 2

	transitionInterval = 500 * time.Millisecond
	recheckInterval    = 250 * time.Millisecond // after the first failure to connect

	// Probes of an unusable target back off exponentially. The lower cap applies during earlyPhase, so
	// that a server that is only restarting is back in use quickly.
	backoffFirst = 500 * time.Millisecond
	backoffEarly = 2 * time.Second
	backoffMax   = 10 * time.Second
	earlyPhase   = 30 * time.Second
	// The cap is higher if the credential is rejected, because each such probe is written to the
	// server's audit log.
	backoffRefused = 30 * time.Second

	// startupGrace is how long a NotReady server is expected to recover soon. After that it is assumed
	// to be stuck, for example on a broken post-start hook.
	startupGrace = 30 * time.Second
	// authorizerCheck stands for the failed checks of a starting server that forbids the probe.
	authorizerCheck = "authorizer"

	jitterRatio = 0.2
)

// stateMachine derives a target's state from samples: probe results and passive observations. It does
// no I/O, and takes the time as an argument.
//
// At most one of successes, failures and notReady is positive, and connectFailures never exceeds
// failures. If timingOutSince is set, failures is positive and failingSince is set. Samples of the
// kind Local are ignored.
type stateMachine struct {
	id     string
	config Config // as of the latest probe

	state  State
	since  time.Time
	reason explanation
	cause  ResultKind

	transitioned    bool // the target has left its initial state
	trusted         bool // the target has been usable, with no certificate or identity error since
	successes       int  // consecutive Pass samples
	failures        int  // consecutive samples that were not Pass, NotReady or ShuttingDown
	connectFailures int  // consecutive Refused or Unreachable samples
	notReady        int  // consecutive NotReady or ShuttingDown samples
	livezFailures   int  // consecutive failures of /livez
	timeouts        int  // consecutive Timeout samples

	notReadySince  time.Time     // start of the first sample counted in notReady
	timingOutSince time.Time     // start of the current series of timeouts; zero if there is none
	lastTimeout    time.Time     // when the latest timeout occurred
	checks         []string      // failed checks in the latest NotReady response
	last           ResultKind    // kind of the latest sample
	backoff        time.Duration // next delay while the target is unusable

	failingSince time.Time // start of the current series of failures; zero after a success
	lastFailure  time.Time // start of the latest failed sample

	lastProbe          ResultKind  // kind of the latest probe's result, even if it is Local
	unanswered         int         // consecutive probes that timed out or found no route, beside a serving sibling
	unansweredSince    time.Time   // start of the first of those
	wrongClusterReason explanation // reason of the latest WrongCluster sample; empty after a Pass

	transitions []Transition // not yet passed to OnTransition
}

func newStateMachine(t Target, c Config, now time.Time) stateMachine {
	return stateMachine{
		id: t.ID, config: c, state: t.Initial, trusted: t.Initial.usable(),
		since: now, reason: explanation{cause.Unprobed, "not probed yet"}, backoff: backoffFirst,
	}
}

// setState updates the reason, and queues a transition if the state changes.
func (m *stateMachine) setState(to State, kind ResultKind, reason explanation, now time.Time) {
	m.reason = reason
	if to == m.state {
		return
	}
	m.queueTransition(to, kind)
	m.state = to
	m.since = now
	m.setCause(kind)
	m.transitioned = true
	m.backoff = backoffFirst
}

func (m *stateMachine) queueTransition(to State, kind ResultKind) {
	m.transitions = append(m.transitions, Transition{
		ID: m.id, From: m.state, To: to, Reason: m.reason.text, Diagnosis: m.reason.diagnosis, Cause: kind,
	})
}

// sample applies a probe result or a passive observation that began at started and ended at now.
func (m *stateMachine) sample(
	kind ResultKind, checks []string, reason explanation, started, now time.Time, others siblings,
) {
	m.count(kind, checks, started)
	if kind.isTimeout() {
		m.lastTimeout = now
	}
	switch {
	case kind == Pass:
		m.wrongClusterReason = explanation{}
	case kind == WrongCluster:
		m.wrongClusterReason = reason
	case m.wrongCluster():
		m.sampleWrongCluster(kind, reason, now)
		return
	}
	switch kind {
	case Pass:
		noneUsable := !m.state.usable() && !others.usable
		if m.state == Ready || !m.transitioned || noneUsable || m.successes >= m.config.HealthyThreshold {
			m.setState(Ready, kind, reason, now)
		}
	case NotReady, ShuttingDown:
		// A restarting server fails /readyz, and rejects all requests until its authorizer is
		// initialized, so it stays DOWN for now. If it remains NotReady, sampleLiveness decides.
		if m.state != Down {
			m.setState(Degraded, kind, reason, now)
		} else {
			m.reason = reason
		}
	case Certificate, Credential, WrongCluster:
		m.setState(Misconfigured, kind, reason, now)
	case Local:
	default:
		switch {
		case m.failures >= m.config.UnhealthyThreshold && m.keepAsLastResort(kind, started, now, others):
			m.setState(Degraded, kind, reason.followedBy(lastResortSuffix), now)
		case m.failedRepeatedly():
			m.setState(Down, kind, reason, now)
		case m.state == Ready:
			m.setState(Suspect, kind, reason, now)
		case m.state != Misconfigured:
			m.reason = reason
		}
	}
}

// failedRepeatedly reports whether the target has failed often enough to be DOWN.
func (m *stateMachine) failedRepeatedly() bool {
	return m.failures >= m.config.UnhealthyThreshold || m.connectFailures >= connectThreshold
}

// count updates the counters and timestamps for one sample.
func (m *stateMachine) count(kind ResultKind, checks []string, started time.Time) {
	if kind == Local {
		return
	}
	defer func() { m.last = kind }()
	m.countTimeouts(kind, started)
	if kind != Pass {
		m.successes = 0
		m.lastFailure = started
		if m.failingSince.IsZero() {
			m.failingSince = started
		}
	}
	switch kind {
	case Pass:
		m.successes++
		m.failures = 0
		m.connectFailures = 0
		m.notReady = 0
		m.livezFailures = 0
		m.checks = nil
		m.failingSince = time.Time{}
	case NotReady, ShuttingDown:
		if m.notReady == 0 {
			m.notReadySince = started
		}
		m.notReady++
		m.failures = 0
		m.connectFailures = 0
		m.checks = checks
	default:
		if m.wasMisconfigured(kind) {
			m.failures = 0
		}
		if m.notReady > 0 { // a new kind of failure: compare only with later responses of siblings
			m.failingSince = started
		}
		m.notReady = 0
		m.failures++
		if kind == Refused || kind == Unreachable {
			m.connectFailures++
		} else {
			m.connectFailures = 0
		}
	}
}

// wasMisconfigured reports whether this sample ends a series of certificate, credential or identity
// errors. The server responded to those probes, so they must not count towards DOWN.
func (m *stateMachine) wasMisconfigured(kind ResultKind) bool {
	return kind != m.last && (m.last == Certificate || m.last == Credential || m.last == WrongCluster)
}

// sampleLiveness applies the result of the /livez probe that follows a NotReady sample.
//
// A target whose /readyz fails is only DEGRADED. It becomes DOWN if /livez also fails
// [Config.UnhealthyThreshold] times in a row while a sibling passes the failed checks. That does not apply to a
// target that has lost etcd: see [worker.handleLiveness].
func (m *stateMachine) sampleLiveness(ok bool, reason string, now time.Time, others siblings) {
	switch {
	case ok:
		m.livezFailures = 0
	case others.anyPasses(m.checks, m.notReadySince):
		m.livezFailures++
	default: // a cluster-wide failure must not count against the last server to recover
		m.livezFailures = 1
	}
	threshold := m.config.UnhealthyThreshold
	switch {
	case m.state == Down:
		// If /livez fails too, stay DOWN while any sibling is healthier, however old its response is.
		if m.notReady >= threshold && !m.starting(now) && (ok || !others.anyPasses(m.checks, time.Time{})) {
			m.setState(Degraded, NotReady, m.reason, now)
		}
	case m.state == Degraded && m.livezFailures >= threshold && others.anyPasses(m.checks, m.notReadySince):
		m.setState(Down, NotReady, m.reason.followedBy("; "+reason), now)
	}
}

// starting reports whether /readyz fails because the server is still starting, for at most
// startupGrace. Such a server may respond 403 to everything, because its RBAC informers are empty, and
// clients do not retry a 403.
func (m *stateMachine) starting(now time.Time) bool {
	return now.Sub(m.notReadySince) < startupGrace && slices.ContainsFunc(m.checks, func(c string) bool {
		return c == "informer-sync" || c == authorizerCheck || strings.HasPrefix(c, "poststarthook/")
	})
}

// nextDelay returns the time until the next probe, and advances the backoff. jitter is in [0,1).
func (m *stateMachine) nextDelay(now time.Time, jitter float64) time.Duration {
	transition := min(transitionInterval, m.config.Interval)
	interval := time.Duration(float64(m.config.Interval) * (1 - jitterRatio + 2*jitterRatio*jitter))
	switch {
	case !m.state.usable():
		// Probe often if the server seems to be recovering: it has passed once, or may be starting.
		if m.successes > 0 || (m.notReady > 0 && now.Sub(m.notReadySince) < startupGrace) {
			return transition
		}
		limit := max(backoffMax, m.config.Interval)
		if m.last == Credential {
			limit = max(limit, backoffRefused)
		} else if now.Sub(m.since) < earlyPhase {
			limit = backoffEarly
		}
		delay := min(m.backoff, limit)
		m.backoff = backoff.Next(delay, backoffFirst, limit)
		return time.Duration(float64(delay) * (1 - jitterRatio*jitter))
	case m.failures > 0 && m.lastProbe == Local:
		return transition // only the probe right after a failure comes sooner
	case m.connectFailures > 0:
		return min(recheckInterval, transition)
	case m.lastResort():
		return transition
	case m.failures > 0 && m.last.isTimeout():
		return 0 // the probe has taken a whole timeout already
	case m.state == Ready && m.failures == 0:
		return interval
	case m.state == Degraded && m.successes == 0 && m.failures == 0 && now.Sub(m.since) >= startupGrace:
		return interval
	}
	return transition
}
