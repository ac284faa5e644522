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
