package gossip

import (
	"slices"
	"time"
)

// Majority returns the state in which more than half of the live peers see an upstream. Only peers
// whose state is [State.Decided] count, which excludes SUSPECT. ok is false if there is no
// majority. The result is meant for an upstream that this node has not probed yet.
func (m *Mesh) Majority(upstream string) (state State, ok bool) {
	raw, err := rawID(upstream)
	if err != nil {
		return "", false
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	return m.known.majority(raw)
}

// Observations returns the live peers' observations of an upstream, sorted by the peer's name.
func (m *Mesh) Observations(upstream string) []Observation {
	raw, _ := rawID(upstream) // an invalid ID matches no observation
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	var all []Observation
	for _, p := range m.known.peerTable.living() {
		if o, ok := observationOf(p.name, m.known.replica.Fact(p.name, observationAbout(raw))); ok {
			all = append(all, o)
		}
	}
	return all
}

// Isolated returns the configured upstreams that this node sees DOWN, although more than half of
// all nodes see them up. The fault is then on this node's side of the network. This node counts
// among all nodes, so in a mesh of two, neither is ever isolated.
func (m *Mesh) Isolated() []string {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	return slices.DeleteFunc(m.known.isolated(), func(upstream string) bool { return !m.known.configured(upstream) })
}

// Snapshot is what a status shows of a mesh. Lists are sorted and never nil.
type Snapshot struct {
	// Node is this node's name.
	Node string
	// Address is this node's advertised gossip address.
	Address string
	// Rival is the address of another node with this node's name; "" if none was
	// seen in the last ten minutes.
	Rival string
	// KeyIDs identify the keys in use. The first key encrypts.
	KeyIDs []string
	// Peers are sorted by name. A peer that is gone stays listed for ten minutes, or for 14 days if it advertised
	// an address for clients.
	Peers []Peer
	// Missing are the addresses at which a peer is expected and has not been found.
	Missing []string
	// Absent are the peers that are expected and not alive, each with the cause.
	Absent []Absence
	// Observations are those of live nodes, this one included, about upstreams that
	// are configured here.
	Observations []Observation
	// Isolated is what [Mesh.Isolated] returns.
	Isolated []string
}

// Snapshot returns the mesh as this node sees it now.
func (m *Mesh) Snapshot() Snapshot {
	s := Snapshot{Node: m.name, Isolated: m.Isolated()}
	if address := m.Addr(); address.IsValid() {
		s.Address = address.String()
	}
	now := time.Now()
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	s.KeyIDs = slices.Clone(m.known.own.keyIDs)
	s.Rival = m.known.peerTable.nameConflict.recent(now)
	s.Peers = m.known.peers(now)
	s.Missing = append([]string{}, m.expected.missing()...)
	s.Absent = m.expected.absences(now)
	s.Observations = m.known.observations(func(o Observation) bool { return m.known.configured(o.Upstream) })
	return s
}

// totals are the values of the gauges.
type totals struct {
	alive, failed, blocked, drifted, skewed, isolated int // numbers of peers, except for isolated, which counts upstreams
	facts, decisions, queued                          int
	running, health                                   int
}

func (m *Mesh) totals() totals {
	t := totals{queued: m.outbox.len(), isolated: len(m.Isolated())}
	if members := m.endpoint.members.Load(); members != nil {
		t.running = 1
		t.health = members.GetHealthScore()
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	t.facts, t.decisions = m.known.replica.Len()
	own := m.configurationOf(m.name)
	for name, p := range m.known.peerTable.peers {
		if m.known.removed(name) {
			continue
		}
		switch p.state {
		case PeerAlive:
			t.alive++
			if p.clockOffset != 0 {
				t.skewed++
			}
			if p.udp == UDPBlocked {
				t.blocked++
			}
			info, ok := m.known.nodeInfo(name)
			hashDiffers := ok && info.GetConfigHash() != m.known.own.nodeInfo.ConfigHash
			if hashDiffers || len(own.Differing(m.configurationOf(name))) > 0 {
				t.drifted++
			}
		case PeerFailed:
			t.failed++
		case PeerLeft:
		}
	}
	return t
}
