package cluster

import (
	"slices"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// Discovery retains a server that the cluster no longer lists. Its address may be reassigned, so the member is on
// standby until package verify has verified it again.

// onStandby reports whether the member is retained and not verified. It then gets no requests, and has no
// effect on other members.
func (m *member) onStandby() bool { return m != nil && m.retained && !m.verified() }

// class returns the member's balancer class for a health state.
func (m *member) class(s health.State, cause health.ResultKind) balancer.Class {
	if m.onStandby() {
		return balancer.Down
	}
	return class(s, cause)
}

// activeServers returns the health of the members that are not on standby.
func (c *Cluster) activeServers() []health.Status {
	return slices.DeleteFunc(c.group.Snapshot(), func(s health.Status) bool { return c.member(s.ID).onStandby() })
}

// onlyRetainedLeft reports whether no member is usable and responsive, apart from retained ones.
func (c *Cluster) onlyRetainedLeft() bool {
	return !slices.ContainsFunc(c.group.Snapshot(), func(s health.Status) bool {
		m := c.member(s.ID)
		return m != nil && !m.retained && isUsable(s) && !c.group.LastResort(s.ID)
	})
}

// probeRetained probes the retained members whose standby may have to end, because no other member is
// READY, or to begin, because another is: see [verify.Probe.LastResort].
func (c *Cluster) probeRetained() {
	for id, m := range c.members.all() {
		if m.retained && m.onStandby() != c.otherTakesRequests(id) {
			c.group.ProbeNow(id)
		}
	}
}
