package peering

import (
	"math"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
)

// peerStates are the states in the words of the status document.
var peerStates = map[gossip.PeerState]string{
	gossip.PeerAlive: admin.PeerAlive, gossip.PeerFailed: admin.PeerDead, gossip.PeerLeft: admin.PeerLeft,
}

// stateOf returns a peer's state for the status document. A peer that has announced that it is leaving
// counts as having left.
func stateOf(p gossip.Peer) string {
	switch {
	case p.Removed:
		return admin.PeerRemoved
	case p.State == gossip.PeerAlive && p.Leaving:
		return admin.PeerLeft
	}
	return peerStates[p.State]
}

// Status is the part of the status that is about the peers, this host first.
func (m *Mesh) Status() (s admin.Status) {
	if !m.Enabled() {
		return s
	}
	snapshot := m.gossip.Snapshot()
	s.Node = snapshot.Node
	observations := make(map[string][]admin.ObservationStatus)
	k := m.observations.known.Load()
	for _, o := range snapshot.Observations {
		for _, p := range k.upstreams[o.Upstream] {
			observations[o.Node] = append(observations[o.Node], admin.ObservationStatus{
				Cluster: p.name(), Upstream: p.id, State: string(o.State), Since: o.Since, Through: o.Via,
				Breaker: o.Breaker,
			})
		}
	}
	self := m.description.self()
	s.Peers = append(s.Peers, admin.PeerStatus{
		Name: snapshot.Node, Address: snapshot.Address, Self: true, NameConflict: snapshot.Rival, State: admin.PeerAlive,
		Version: self.Version, ConfigHash: self.ConfigHash, Drained: self.Drained, KeyIDs: snapshot.KeyIDs,
		UDP: admin.UDPOK, Observations: observations[snapshot.Node],
	})
	if m.IsRemoved() {
		s.Peers[0].State = admin.PeerRemoved
	}
	for _, i := range m.directory.removed() {
		s.RemovedHosts = append(s.RemovedHosts, removedHost(i))
	}
	for _, p := range snapshot.Peers {
		if p.Removed && p.State != gossip.PeerAlive {
			continue
		}
		s.Peers = append(s.Peers, admin.PeerStatus{
			Name: p.Name, Address: p.Address, NameConflict: p.Rival,
			State: stateOf(p), Version: p.Version, ConfigHash: p.ConfigHash,
			KeyIDs: p.KeyIDs, AdminAddress: p.AdminAddress, LastHeard: p.LastHeard,
			UDP: p.UDP, Observations: observations[p.Name], Load: loadOf(p),
			Services: p.Services, Drained: p.Drained, ClockOffsetSeconds: int64(p.ClockOffset.Seconds()),
		})
	}
	for _, a := range snapshot.Absent {
		s.AbsentPeers = append(s.AbsentPeers, admin.AbsentPeer{Name: a.Name, Address: a.Address, Cause: string(a.Cause)})
	}
	m.compareConfigurations(s.Peers)
	if isolated := k.named(snapshot.Isolated); len(isolated) > 0 {
		s.Isolated = true
		s.IsolatedReason = isolatedReason(isolated)
	}
	s.GossipError = m.gossip.Trouble()
	return s
}

// loadOf is the load that a peer last published; nil if it has not.
func loadOf(p gossip.Peer) *admin.PeerLoad {
	if p.Started.IsZero() {
		return nil
	}
	return &admin.PeerLoad{
		InFlight: bounded(p.Load.InFlight), Streams: bounded(p.Load.Streams),
	}
}

// bounded converts a number that a peer sent, which may be anything.
func bounded(n uint64) int64 { return int64(min(n, math.MaxInt64)) }

// compareConfigurations adds to each peer's status where its configuration differs from this host's.
func (m *Mesh) compareConfigurations(peers []admin.PeerStatus) {
	own := m.gossip.ConfigurationOf(m.Name())
	for i := range peers {
		theirs := m.gossip.ConfigurationOf(peers[i].Name)
		peers[i].ConfigDiffersIn = own.Differing(theirs)
		peers[i].OtherClusters = own.OtherClusters(theirs)
		peers[i].ConfigChangedAt = theirs.Changed
	}
}
