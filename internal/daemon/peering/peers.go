package peering

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/gossip"
)

// livePeers is immutable.
type livePeers struct {
	peers   []gossip.Peer
	changed chan struct{} // closed when other livePeers replace these
}

// Peers returns the live peers by name, those that are about to leave included; the caller
// must not change them. Their load and LastHeard are not kept current. The channel is closed
// when they, or what [Mesh.Observations] returns, may have changed. Peers takes no lock.
func (m *Mesh) Peers() (peers []gossip.Peer, changed <-chan struct{}) {
	if m == nil {
		return nil, nil
	}
	live := m.live.Load()
	return live.peers, live.changed
}

// Observations returns what the live peers see of the upstream with a [gossip.UpstreamID].
func (m *Mesh) Observations(key string) []gossip.Observation {
	if m == nil {
		return nil
	}
	return m.gossip.Observations(key)
}

// Relays returns the peers that can relay to the upstream with a [gossip.UpstreamID], by name:
// they have a relay, are not leaving, and reach the upstream by their own route.
func (m *Mesh) Relays(key string) []gossip.Peer {
	peers, _ := m.Peers()
	seen := m.Observations(key)
	return slices.DeleteFunc(slices.Clone(peers), func(p gossip.Peer) bool {
		return p.RelayAddress == "" || p.Leaving ||
			!slices.ContainsFunc(seen, func(o gossip.Observation) bool { return o.Node == p.Name && o.Direct().Up() })
	})
}

// updatePeers takes in a peer that has changed.
func (m *Mesh) updatePeers(p gossip.Peer) {
	peers := slices.DeleteFunc(slices.Clone(m.live.Load().peers), func(other gossip.Peer) bool { return other.Name == p.Name })
	if p.State == gossip.PeerAlive {
		peers = append(peers, p)
		slices.SortFunc(peers, func(a, b gossip.Peer) int { return strings.Compare(a.Name, b.Name) })
	}
	m.publishPeers(peers)
}

func (m *Mesh) publishPeers(peers []gossip.Peer) {
	close(m.live.Swap(&livePeers{peers, make(chan struct{})}).changed)
}
