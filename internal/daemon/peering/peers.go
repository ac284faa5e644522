package peering

import (
	"slices"
	"strings"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/gossip"
)

// livePeers is immutable.
type livePeers struct {
	peers   []gossip.Peer
	changed chan struct{} // closed when other livePeers replace these
}

// Peers returns the live peers by name, with those that are about to leave and without removed ones.
// The caller must not change them. Their load and LastHeard are not kept current. The channel is closed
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

// ExchangeUsage is [gossip.Mesh.ExchangeUsage].
func (m *Mesh) ExchangeUsage(own []gossip.Usage) []gossip.Usage {
	if m == nil {
		return nil
	}
	return m.gossip.ExchangeUsage(own)
}

// AnnounceMoves is [gossip.Mesh.AnnounceMoves].
func (m *Mesh) AnnounceMoves(moves gossip.Moves) {
	if m != nil {
		m.gossip.AnnounceMoves(moves)
	}
}

// peerView has the live peers. Only gossip's hooks change it, and those run one at a time.
type peerView struct{ atomic.Pointer[livePeers] }

// update takes in a peer that has changed.
func (v *peerView) update(p gossip.Peer) {
	peers := slices.DeleteFunc(slices.Clone(v.Load().peers), func(other gossip.Peer) bool { return other.Name == p.Name })
	if p.State == gossip.PeerAlive && !p.Removed {
		peers = append(peers, p)
		slices.SortFunc(peers, func(a, b gossip.Peer) int { return strings.Compare(a.Name, b.Name) })
	}
	v.publish(peers)
}

func (v *peerView) publish(peers []gossip.Peer) {
	close(v.Swap(&livePeers{peers, make(chan struct{})}).changed)
}
