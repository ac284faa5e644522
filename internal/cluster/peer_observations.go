package cluster

import (
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
)

// Keys returns, by host:port, the key under which all hosts know each upstream (gossip.UpstreamID).
// A name with several addresses also has a key of its own.
func (c *Cluster) Keys() map[string]string {
	all := c.members.all()
	keys := make(map[string]string, len(all))
	for id, m := range all {
		if m.relayed() {
			continue
		}
		keys[id] = m.key
		if m.address != "" && all[m.name] == nil {
			keys[m.name] = gossip.UpstreamID(m.url.String(), c.kubeconfig.Endpoint().Authority)
		}
	}
	return keys
}

// Observation returns this host's current view of an upstream. ok is false if the cluster does not
// have that upstream. The fields Node, Upstream and Seq are not set.
func (c *Cluster) Observation(id string) (o gossip.Observation, ok bool) {
	s, ok := c.group.Status(id)
	if !ok {
		return o, false
	}
	var via string
	if peer, relayed := c.router.bestTo(id); peer != "" && s.State == health.Down {
		via = peer
		s = relayed
	}
	s = c.reported(s)
	o = gossip.Observation{State: gossip.State(s.State.String()), Reason: s.Reason, Since: s.Since, Via: via}
	if b, ok := c.pool.Breaker(s.ID); ok {
		o.Breaker = b.String()
	}
	return o, true
}

// ConsiderPeers takes two hints about an upstream: one peer's observation, and the state that most peers
// agree on, if any. If the peer disagrees with this host on whether the upstream is up, the upstream is
// probed at once, even during backoff. If its breaker is open, the upstream is tested. The majority's state
// is used only for an upstream that this host has never probed.
func (c *Cluster) ConsiderPeers(id string, seen gossip.Observation, majority gossip.State) {
	if seen.Breaker == balancer.BreakerOpen.String() {
		c.tests.Suspect(id, seen.Node)
	}
	peer := seen.Direct()
	local := c.group.State(id)
	reportedDown := peer == gossip.StateDown && local != health.Down
	if m := c.member(id); reportedDown && m != nil && m.reportedBy.Load() == nil && seen.Node != "" {
		m.reportedBy.Store(new(seen.Node))
	}
	reportedUp := peer.Up() && local != health.Ready
	if reportedDown || reportedUp {
		c.group.ProbeNow(id)
	}
	c.assume(id, majority)
}

// decidedStates maps the peers' states to those of package health. SUSPECT is omitted as inconclusive.
var decidedStates = map[gossip.State]health.State{
	gossip.StateReady: health.Ready, gossip.StateDegraded: health.Degraded,
	gossip.StateDown: health.Down, gossip.StateMisconfigured: health.Misconfigured,
}

// assume ranks an upstream that this host has never probed by the state that most peers see. An
// upstream that the peers cannot reach is ranked last, but stays usable.
func (c *Cluster) assume(id string, peers gossip.State) {
	state, decided := decidedStates[peers]
	if !decided {
		return
	}
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	m := c.members.all()[id]
	if m == nil || m.probed.Load() || m.announced || m.retained {
		return
	}
	if s, ok := c.group.Status(id); ok && s.LastProbe.IsZero() {
		m.assumed = true
		c.pool.SetClass(id, assumedClass(state, class(s.State, s.Cause)))
	}
}

// assumedClass returns the class of an unprobed upstream that peers see in the given state. If peers cannot
// use the upstream, it is ranked as Degraded, unless its local class is already worse.
func assumedClass(peers health.State, local balancer.Class) balancer.Class {
	if assumed := class(peers, health.Unprobed); assumed < balancer.Down {
		return assumed
	}
	return max(local, balancer.Degraded)
}

// markProbed records that an upstream was probed, and replaces an assumed class with this host's own view.
// It runs before the health group's state includes that probe.
func (c *Cluster) markProbed(id string) {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	m := c.members.all()[id]
	if m == nil {
		return
	}
	m.probed.Store(true)
	if s, ok := c.group.Status(id); ok && (m.assumed || m.retained) { // the probe may have begun or ended a standby
		c.pool.SetClass(id, m.class(s.State, s.Cause))
	}
	m.assumed = false
}
