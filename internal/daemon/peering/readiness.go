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

// ReadyAtPeer reports whether a peer that could take a listener's clients sees an upstream as READY. key is the
// upstream's [gossip.UpstreamID]. Without gossip, the result is false.
func (d *directory) ReadyAtPeer(listener, key string) bool {
	peers, _ := d.Peers()
	for _, p := range peers {
		if p.Leaving || p.Drained || p.Services[listener] == "" {
			continue
		}
		seesReady := func(o gossip.Observation) bool { return o.Node == p.Name && o.State == gossip.StateReady }
		if slices.ContainsFunc(d.gossip.Observations(key), seesReady) {
			return true
		}
	}
	return false
}
