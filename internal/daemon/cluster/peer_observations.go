package cluster

import (
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
)

// Keys returns, by host:port, the key under which all hosts know each upstream (gossip.UpstreamID).
// A name with several addresses also has a key of its own.
func (c *Cluster) Keys() map[string]string {
	authority := c.kubeconfig.Endpoint().Authority
	all := c.roster.all()
	keys := make(map[string]string, len(all))
	for id, m := range all {
		if m.relayed() {
			continue
		}
		keys[id] = m.key
		if m.address != "" && all[m.name] == nil {
			keys[m.name] = gossip.UpstreamID(m.url.String(), authority)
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
		via, s = peer, relayed
	}
	o = gossip.Observation{State: gossip.State(s.State.String()), Reason: s.Reason, Since: s.Since, Via: via}
	if b, ok := c.pool.Breaker(s.ID); ok {
		o.Breaker = b.String()
	}
	return o, true
}

// ConsiderPeers is given the state in which one peer sees an upstream, and the state on which most
// peers agree, if any. Both are only advice. If the peer sees the upstream as DOWN or as up, and
// this host does not, the upstream is probed immediately, even during a back-off. The majority's
// state is used only for an upstream that this host has never probed.
func (c *Cluster) ConsiderPeers(id string, peer, majority gossip.State) {
	own := c.group.State(id)
	if peer == gossip.StateDown && own != health.Down || peer.Up() && own != health.Ready {
		c.group.ProbeNow(id)
	}
	c.assume(id, majority)
}

// decidedStates maps the peers' states to those of package health. SUSPECT is missing, because it
// is not a verdict.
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
	c.roster.mu.Lock()
	defer c.roster.mu.Unlock()
	m := c.roster.all()[id]
	if m == nil || m.probed.Load() || m.announced {
		return
	}
	if s, ok := c.group.Status(id); ok && s.LastProbe.IsZero() {
		m.assumed = true
		c.pool.SetClass(id, assumed(state, class(s.State, s.Cause)))
	}
}

// assumed returns the class of an upstream that peers see in the given state. An upstream that was
// not usable from the start remains so, until peers or a probe show that it works.
func assumed(peers health.State, own balancer.Class) balancer.Class {
	if assumed := class(peers, health.Unprobed); assumed < balancer.Down {
		return assumed
	}
	return max(own, balancer.Degraded)
}

// probed is called after each probe. After the first one, it replaces an assumed class with this
// host's own view. It runs before the health group's state includes that probe.
func (c *Cluster) probed(id string) {
	c.roster.mu.Lock()
	defer c.roster.mu.Unlock()
	m := c.roster.all()[id]
	if m == nil {
		return
	}
	m.probed.Store(true)
	if !m.assumed {
		return
	}
	m.assumed = false
	if s, ok := c.group.Status(id); ok {
		c.pool.SetClass(id, class(s.State, s.Cause))
	}
}
