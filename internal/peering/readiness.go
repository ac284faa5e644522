package peering

import (
	"slices"

	"github.com/kuberelay/kuberelay/gossip"
)

// SetReady tells the peers for which clusters this host is ready.
func (d *directory) SetReady(clusters []string) {
	if d != nil {
		d.gossip.SetReady(clusters)
	}
}

// HasReadyPeer reports whether a live peer is ready for a cluster, and not about to leave.
func (d *directory) HasReadyPeer(cluster string) bool {
	peers, _ := d.Peers()
	return slices.ContainsFunc(peers, func(p gossip.Peer) bool { return !p.Leaving && d.gossip.IsReady(p.Name, cluster) })
}

// Alternatives are the peers that could take a listener's clients: they serve it, and are neither drained nor leaving.
// It implements [cluster.Peers].
type Alternatives struct {
	directory *directory // nil without gossip
	listener  string
}

// Alternatives returns those of a listener.
func (d *directory) Alternatives(listener string) Alternatives { return Alternatives{d, listener} }

// SeeReady implements [cluster.Peers].
func (a Alternatives) SeeReady(key string) bool {
	return a.any(func(peer string) bool {
		seesReady := func(o gossip.Observation) bool { return o.Node == peer && o.State == gossip.StateReady }
		return slices.ContainsFunc(a.directory.gossip.Observations(key), seesReady)
	})
}

// KnowUID implements [cluster.Peers].
func (a Alternatives) KnowUID(cluster string) bool {
	return a.any(func(peer string) bool { return a.directory.gossip.ConfigurationOf(peer).Clusters[cluster] != "" })
}

func (a Alternatives) any(holds func(peer string) bool) bool {
	peers, _ := a.directory.Peers()
	return slices.ContainsFunc(peers, func(p gossip.Peer) bool {
		return !p.Leaving && !p.Drained && p.Services[a.listener] != "" && holds(p.Name)
	})
}
