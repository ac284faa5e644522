package gossip

import (
	"fmt"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Observe publishes the state in which this node sees an upstream; o.Node is
// ignored. An unchanged observation is not sent again.
func (m *Mesh) Observe(o Observation) error {
	upstream, err := rawID(o.Upstream)
	if err != nil {
		return err
	}
	if enumNumber[State, wire.Observation_State](states, o.State) == 0 {
		return fmt.Errorf("gossip: %q is not a state of an upstream", o.State)
	}
	if err := wire.CheckName(o.Via); o.Via != "" && err != nil {
		return fmt.Errorf("gossip: the peer of a route: %w", err)
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	m.known.own.set(observationAbout(upstream), encodeObservation(o))
	return nil
}

// Forget withdraws this node's observation of an upstream that is no longer
// configured.
func (m *Mesh) Forget(upstream string) {
	raw, err := rawID(upstream)
	if err != nil {
		return
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	m.known.own.forget(observationAbout(raw))
}

// Describe publishes this node's NodeInfo. A change of load alone is not sent at once, but with
// the next exchange of all facts.
func (m *Mesh) Describe(p NodeInfo) {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	before := m.known.own.nodeInfo
	m.known.own.nodeInfo = p
	if !before.Started.Equal(p.Started) || before.Version != p.Version || before.Drained != p.Drained || before.StateLost != p.StateLost ||
		before.ConfigHash != p.ConfigHash || before.AdminAddress != p.AdminAddress || before.RelayAddress != p.RelayAddress {
		m.known.own.describe(true)
	}
}

// AnnounceLeave tells the peers that this node is about to leave. It stays a member
// until [Mesh.Leave].
func (m *Mesh) AnnounceLeave() {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	if !m.known.own.leaving {
		m.known.own.leaving = true
		m.known.own.describe(true)
	}
}
