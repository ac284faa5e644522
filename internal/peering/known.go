package peering

import (
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// known has the upstreams and clients of the configuration in force, under the IDs that they have on
// all hosts. It is immutable.
type known struct {
	upstreams map[string][]clusterUpstream // several, if clusters share a server
	decision.Known
}

// clusterUpstream is an upstream of a cluster.
type clusterUpstream struct {
	cluster *cluster.Cluster
	id      string
}

func (p clusterUpstream) name() string { return p.cluster.Config().Name }

// Know records the clusters and clients of the configuration in force. Call it again whenever they
// or the clusters' upstreams change.
func (o *observations) Know(clusters []*cluster.Cluster, clients []string) {
	if o == nil {
		return
	}
	k := &known{
		upstreams: make(map[string][]clusterUpstream),
		Upstreams: make(map[string][]decision.Upstream), Clients: make(map[string]string, len(clients)),
	}
	for _, c := range clusters {
		for id, key := range c.Keys() {
			k.upstreams[key] = append(k.upstreams[key], clusterUpstream{c, id})
			k.Upstreams[key] = append(k.Upstreams[key], decision.Upstream{Cluster: c.Config().Name, ID: id})
		}
	}
	for _, name := range clients {
		k.Clients[gossip.ClientID(name)] = name
	}
	before := o.known.Swap(k)
	o.gossip.Know(slices.Collect(maps.Keys(k.upstreams)))
	for key := range before.upstreams {
		if _, still := k.upstreams[key]; !still {
			o.forget(key)
		}
	}
}
