package gossip

import (
	"cmp"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// meshState is what a node knows about its mesh: who is there, and what each node
// says. Mesh.mu guards all of it.
type meshState struct {
	name      string // this node's
	replica   *replica.Replica
	peerTable *peerTable
	own       *publisher
}

// particulars returns what a node publishes about itself.
func (k *meshState) particulars(node string) (*wire.Particulars, bool) {
	f := k.replica.Fact(node, replica.Subject{Kind: wire.Fact_PARTICULARS})
	if f == nil {
		return nil, false
	}
	p, err := f.Particulars()
	return p, err == nil
}

// peer returns a peer as others see it.
func (k *meshState) peer(name string, now time.Time) (Peer, bool) {
	p := k.peerTable.peers[name]
	if p == nil {
		return Peer{}, false
	}
	out := Peer{
		Name: p.name, Address: p.address.String(), State: p.state, LastHeard: p.heard,
		UDP: p.udp, KeyIDs: []string{}, Rival: p.nameConflict.recent(now), Services: k.services(name),
	}
	if p.state != PeerAlive {
		out.UDP = UDPUnknown
	}
	if facts, ok := k.particulars(name); ok {
		out.Particulars, out.Leaving = particularsOf(facts), facts.GetLeaving()
		out.KeyIDs = append(out.KeyIDs, facts.GetKeyIds()...)
	}
	return out, true
}

// peers returns all peers, by name.
func (k *meshState) peers(now time.Time) []Peer {
	all := []Peer{}
	for name := range k.peerTable.peers {
		p, _ := k.peer(name, now)
		all = append(all, p)
	}
	slices.SortFunc(all, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

// observations returns the observations of live nodes, including this node, for
// which pick is true, sorted by upstream and observer.
func (k *meshState) observations(pick func(Observation) bool) []Observation {
	all := []Observation{}
	for node := range k.replica.Nodes() {
		if !k.peerTable.present(node) {
			continue
		}
		for _, f := range k.replica.Facts(node) {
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

// majority returns the state in which more than half of the live peers that have
// decided see an upstream.
func (k *meshState) majority(upstream string) (state State, ok bool) {
	votes, total := map[State]int{}, 0
	for node := range k.replica.Nodes() {
		f := k.replica.Fact(node, replica.Subject{Kind: wire.Fact_OBSERVATION, Upstream: upstream})
		if o, ok := observationOf(node, f); ok && node != k.name && k.peerTable.present(node) && o.Direct().Decided() {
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
func (k *meshState) isolated() []string {
	isolated := []string{}
	if len(k.peerTable.peers) == 0 {
		return isolated
	}
	quorum, up := int(k.peerTable.alive.Load()+1)/2+1, map[string]int{}
	for _, o := range k.observations(func(o Observation) bool { return o.Direct().Up() }) {
		up[o.Upstream]++
	}
	for _, f := range k.replica.Facts(k.name) {
		if o, ok := observationOf(k.name, f); ok && o.Direct() == StateDown && up[o.Upstream] >= quorum {
			isolated = append(isolated, o.Upstream)
		}
	}
	return isolated
}

// expire forgets what is too old to matter.
func (k *meshState) expire(now time.Time, p Profile) {
	k.replica.Expire(now, p.FactTTL, k.peerTable.presence)
	k.peerTable.expire(now, p.ForgetAfter)
	k.own.expire(now)
}
