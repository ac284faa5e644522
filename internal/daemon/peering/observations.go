package peering

import (
	"slices"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
)

// Observe publishes what this host sees of an upstream. If several clusters have it,
// that is the worst state that one of them sees.
func (m *Mesh) Observe(key string) {
	if m == nil {
		return
	}
	m.observing.Lock()
	defer m.observing.Unlock()
	var worst gossip.Observation
	found := false
	for _, p := range m.known.Load().upstreams[key] {
		if seen, ok := p.cluster.Observation(p.id); ok && (!found || worse(seen, worst)) {
			worst, found = seen, true
		}
	}
	if !found {
		return // Know comes first, and then ObserveAll
	}
	worst.Upstream = key
	if err := m.gossip.Observe(worst); err != nil {
		m.log.Warn("cannot publish the state of an API server", zap.Error(err))
	}
}

// ObserveAll publishes what this host sees of all upstreams that it has probed.
func (m *Mesh) ObserveAll() {
	if m == nil {
		return
	}
	for key, upstreams := range m.known.Load().upstreams {
		if slices.ContainsFunc(upstreams, func(p clusterUpstream) bool { return p.cluster.Probed(p.id) }) {
			m.Observe(key)
		}
	}
}

// forget withdraws what this host has published of an upstream.
func (m *Mesh) forget(key string) {
	m.observing.Lock()
	defer m.observing.Unlock()
	m.gossip.Forget(key)
}

// From good to bad.
var (
	worseningStates   = []gossip.State{gossip.StateReady, gossip.StateSuspect, gossip.StateDegraded, gossip.StateMisconfigured, gossip.StateDown}
	worseningBreakers = []string{"closed", "half-open", "open"}
)

func worse(a, b gossip.Observation) bool {
	if a.State != b.State {
		return slices.Index(worseningStates, a.State) > slices.Index(worseningStates, b.State)
	}
	if relayed := a.Via != ""; relayed != (b.Via != "") {
		return relayed
	}
	return slices.Index(worseningBreakers, a.Breaker) > slices.Index(worseningBreakers, b.Breaker)
}

// onObservation passes on what a peer sees.
func (m *Mesh) onObservation(o gossip.Observation) {
	for _, p := range m.known.Load().upstreams[o.Upstream] {
		majority, _ := m.gossip.Majority(o.Upstream) // "" if there is none
		p.cluster.ConsiderPeers(p.id, o.Direct(), majority)
	}
	m.live.publish(m.live.Load().peers)
}
