package cluster

import (
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// This file says whether another server can take over. [candidate.serves] is the base of the answer, and the
// methods after it name what else counts for each purpose.

// candidate describes a server that might take over from another one.
type candidate struct {
	// From the member and its health checks, which can be read without a lock.
	ready        bool // its state is READY
	standby      bool // see [member.onStandby]
	leaving      bool // it is about to be removed
	dialTimedOut bool // a request's dial has just timed out

	// From the pool.
	breaker    balancer.BreakerState
	drained    bool // by an operator, or because it is leaving
	paused     bool // by a Retry-After
	SameServer bool // it may be another route to the server that it would replace
}

// serves reports whether the server is READY, and may get requests.
func (s candidate) serves() bool { return s.ready && !s.standby }

// takesRequests is for giving up a wait. A breaker, a drain or a pause does not count, because the balancer still
// uses such a server if none is better. A failed dial does: the server is READY only because its probes reuse
// an open connection.
func (s candidate) takesRequests() bool { return s.serves() && !s.leaving && !s.dialTimedOut }

// takesStreams is for moving or ending streams, which must continue at once. The balancer would rank a drained
// server or an open breaker below the failing server, and resumes no stream during a pause. A half-open breaker
// does not count, because that server has passed its probes and is about to be tested.
func (s candidate) takesStreams() bool {
	return s.serves() && !s.drained && s.breaker != balancer.BreakerOpen && !s.paused
}

// isReference is for comparing a server's failure with another's health. The other must be beyond doubt, so its
// breaker must be closed. It must also be another server, and one to which the load can go. A pause does not count,
// because test reads obey only their own Retry-After.
func (s candidate) isReference() bool {
	return s.serves() && !s.drained && s.breaker == balancer.BreakerClosed && !s.SameServer
}

// candidateOf leaves out the fields from the pool.
func (c *Cluster) candidateOf(m *member) candidate {
	timedOut := m.dialTimedOut.Load()
	return candidate{
		ready:        c.group.State(m.upstream.ID) == health.Ready,
		standby:      m.onStandby(),
		leaving:      m.leaving,
		dialTimedOut: timedOut != nil && time.Since(*timedOut) <= silence.SlowDial,
	}
}

// othersThat returns the members, apart from the one with the given ID, for which a method of candidate is true.
func (c *Cluster) othersThat(can func(candidate) bool, id string) (others []*member) {
	for _, status := range c.pool.Status() {
		m := c.member(status.ID)
		if m == nil || status.ID == id {
			continue
		}
		s := c.candidateOf(m)
		s.breaker = status.Breaker
		s.drained = status.Draining
		s.paused = c.pool.PausedFor(status.ID, nil)
		s.SameServer = c.SameServer(id, status.ID)
		if can(s) {
			others = append(others, m)
		}
	}
	return others
}

// otherTakesRequests applies [candidate.takesRequests]. Requests call it, so it avoids the pool's lock.
func (c *Cluster) otherTakesRequests(id string) bool {
	for otherID, other := range c.members.all() {
		if otherID != id && c.candidateOf(other).takesRequests() {
			return true
		}
	}
	return false
}

// otherTakesStreams applies [candidate.takesStreams].
func (c *Cluster) otherTakesStreams(id string) bool {
	return len(c.othersThat(candidate.takesStreams, id)) > 0
}

// referencesFor applies [candidate.isReference].
func (c *Cluster) referencesFor(id string) []*member {
	return c.othersThat(candidate.isReference, id)
}
