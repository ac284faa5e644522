package peering

import (
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// known is what the configuration in force has, by the identities that all hosts
// have in common. It is immutable.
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

// Know takes in the clusters and clients of the configuration in force. It is
// called again whenever they or the clusters' upstreams change.
func (m *Mesh) Know(clusters []*cluster.Cluster, clients []string) {
	if m == nil {
		return
	}
	k := &known{upstreams: make(map[string][]clusterUpstream), Known: decision.Known{
		Upstreams: make(map[string][]decision.Upstream), Clients: make(map[string]string, len(clients)),
	}}
	for _, c := range clusters {
		for id, key := range c.Keys() {
			k.upstreams[key] = append(k.upstreams[key], clusterUpstream{c, id})
			k.Upstreams[key] = append(k.Upstreams[key], decision.Upstream{Cluster: c.Config().Name, ID: id})
		}
	}
	for _, name := range clients {
		k.Clients[gossip.ClientID(name)] = name
	}
	before := m.known.Swap(k)
	m.gossip.Know(slices.Collect(maps.Keys(k.upstreams)))
	for key := range before.upstreams {
		if _, still := k.upstreams[key]; !still {
			m.forget(key)
		}
	}
}
