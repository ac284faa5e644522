package gossip

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// meshState is what a node knows about its mesh: who the members are, and what each
// of them has published. The caller of a method holds mu, unless the method says otherwise.
type meshState struct {
	name      string                          // this node's
	upstreams atomic.Pointer[map[string]bool] // see [Mesh.Know]; nil stands for all upstreams

	// mu guards the fields below. No method of memberlist may be called under mu, because
	// memberlist holds its own locks when it calls the delegate, which locks mu.
	mu        sync.Mutex
	replica   *replica.Replica
	peerTable *peerTable
	own       *publisher
}

// configured reports whether an upstream is configured on this node.
func (s *meshState) configured(upstream string) bool {
	known := s.upstreams.Load()
	return known == nil || (*known)[upstream]
}

// living returns copies of the live peers, sorted by name. It locks mu itself.
func (s *meshState) living() []peer {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.peerTable.living()
}

// nodeInfo returns what a node publishes about itself.
func (s *meshState) nodeInfo(node string) (*wire.NodeInfo, bool) {
	f := s.replica.Fact(node, replica.Subject{Kind: wire.Fact_NODE_INFO})
	if f == nil {
		return nil, false
	}
	p, err := f.NodeInfo()
	return p, err == nil
}

// peer returns the exported description of a peer.
func (s *meshState) peer(name string, now time.Time) (Peer, bool) {
	p := s.peerTable.peers[name]
	if p == nil {
		return Peer{}, false
	}
	out := Peer{
		Name: p.name, Address: p.address.String(), State: p.state, LastHeard: p.heard,
		UDP: p.udp, KeyIDs: []string{}, Rival: p.nameConflict.recent(now), Services: s.servicesOf(p),
		Removed: s.removed(name), ClockOffset: p.clockOffset,
	}
	if p.state != PeerAlive {
		out.UDP = UDPUnknown
		out.ClockOffset = 0
	}
	if facts, ok := s.nodeInfo(name); ok {
		out.NodeInfo = nodeInfoOf(facts)
		out.Leaving = facts.GetLeaving()
		out.KeyIDs = append(out.KeyIDs, facts.GetKeyIds()...)
	}
	return out, true
}

// peers returns all peers, sorted by name.
func (s *meshState) peers(now time.Time) []Peer {
	all := []Peer{}
	for name := range s.peerTable.peers {
		p, _ := s.peer(name, now)
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// observations returns the observations of live nodes, including this node, for
// which pick is true, sorted by upstream and observer.
func (s *meshState) observations(pick func(Observation) bool) []Observation {
	all := []Observation{}
	for node := range s.replica.Nodes() {
		if !s.peerTable.present(node) {
			continue
		}
		for _, f := range s.replica.Facts(node) {
			if o, ok := observationOf(node, f); ok && pick(o) {
				all = append(all, o)
			}
		}
	}
	slices.SortFunc(all, func(a, b Observation) int {
		return cmp.Or(cmp.Compare(a.Upstream, b.Upstream), cmp.Compare(a.Node, b.Node))
	})
	return all
}

// majority implements [Mesh.Majority] for a raw upstream ID.
func (s *meshState) majority(upstream string) (state State, ok bool) {
	votes := map[State]int{}
	total := 0
	for node := range s.replica.Nodes() {
		f := s.replica.Fact(node, replica.Subject{Kind: wire.Fact_OBSERVATION, Upstream: upstream})
		if o, ok := observationOf(node, f); ok && node != s.name && s.peerTable.present(node) && o.Direct().Decided() {
			votes[o.Direct()]++
			total++
		}
	}
	for state, n := range votes {
		if 2*n > total {
			return state, true
		}
	}
	return "", false
}

// isolated returns the upstreams that this node sees DOWN, while more than half
// of all nodes see them up.
func (s *meshState) isolated() []string {
	isolated := []string{}
	if len(s.peerTable.peers) == 0 {
		return isolated
	}
	quorum := int(s.peerTable.alive.Load()+1)/2 + 1
	up := map[string]int{}
	for _, o := range s.observations(func(o Observation) bool { return o.Direct().Up() }) {
		up[o.Upstream]++
	}
	for _, f := range s.replica.Facts(s.name) {
		if o, ok := observationOf(s.name, f); ok && o.Direct() == StateDown && up[o.Upstream] >= quorum {
			isolated = append(isolated, o.Upstream)
		}
	}
	return isolated
}

// expire drops expired facts, decisions and peers. It locks mu itself.
func (s *meshState) expire(now time.Time, p Profile) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.replica.Expire(now, p.FactTTL, s.peerTable.presence)
	s.peerTable.expire(now, p.ForgetAfter)
	s.own.expire(now)
}
