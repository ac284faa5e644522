package health

import "time"

// A state can outlast its first cause. The cause decides whether the target gets requests and keeps its
// connections, so it follows the probes. That changes neither the state's age nor the backoff.

// setCause records why the target is in its state.
func (m *stateMachine) setCause(cause ResultKind) {
	m.cause = cause
	if m.state.usable() {
		m.trusted = true
	} else if cause == Certificate || cause == WrongCluster {
		m.trusted = false
	}
}

// updateCause applies a probe's result after [stateMachine.sample]. Passive observations do not count, because
// one error can fail many requests.
//
// A MISCONFIGURED target gets a new cause only once two probes in a row have found that cause. The exception is
// WrongCluster, which applies at once, and stays until a probe passes.
func (m *stateMachine) updateCause(kind ResultKind, started time.Time, others siblings) {
	repeated := kind == m.lastProbe // the servers behind a load balancer may fail differently, and in turn
	m.lastProbe = kind
	m.countUnanswered(kind, started, others)
	switch {
	case kind == m.cause:
	case kind == WrongCluster:
		m.changeMisconfiguration(kind)
	case m.wrongCluster():
	case m.stoppedResponding(started, others):
		m.setCause(kind)
		m.failingSince = m.unansweredSince
	case !repeated:
	case m.state == Misconfigured && (kind == Certificate || kind == Credential):
		m.changeMisconfiguration(kind)
	case m.state == Degraded && kind == NotReady, m.lastResort() && kind == Timeout:
		m.setCause(kind)
	}
}

// changeMisconfiguration queues a transition, because the new cause may allow or forbid requests.
func (m *stateMachine) changeMisconfiguration(cause ResultKind) {
	m.queueTransition(Misconfigured, cause)
	m.setCause(cause)
}

// wrongCluster reports whether the target has belonged to another cluster, and has not passed a probe since.
func (m *stateMachine) wrongCluster() bool { return m.wrongClusterReason != explanation{} }

// sampleWrongCluster applies a sample that does not clear [stateMachine.wrongCluster].
func (m *stateMachine) sampleWrongCluster(kind ResultKind, reason explanation, now time.Time) {
	reason = m.wrongClusterReason.followedBy("; now: " + reason.text)
	switch kind {
	case Local:
	case NotReady, ShuttingDown, Certificate, Credential:
		m.setState(Misconfigured, WrongCluster, reason, now)
	default:
		if m.failedRepeatedly() {
			m.setState(Down, WrongCluster, reason, now)
		}
	}
}

func (m *stateMachine) countUnanswered(kind ResultKind, started time.Time, others siblings) {
	if !kind.isUnanswered() || !others.anyResponded(time.Time{}, started) {
		m.unanswered = 0
		return
	}
	if m.unanswered == 0 {
		m.unansweredSince = started
	}
	m.unanswered++
}

// stoppedResponding reports whether a target that is DOWN for another cause, such as a closed port, has become
// unresponsive too: [Config.UnhealthyThreshold] probes in a row have timed out or found no route.
//
// A stopping server refuses new connections, but may still finish its requests, so these are aborted only once
// it is unresponsive. A sibling must have responded meanwhile, or a gap in this host's network would abort them
// too.
func (m *stateMachine) stoppedResponding(started time.Time, others siblings) bool {
	if m.state != Down || m.cause == Unprobed || m.cause.isUnanswered() {
		return false
	}
	return m.unanswered >= m.config.UnhealthyThreshold && others.anyResponded(m.unansweredSince, started)
}
