package peering

import (
	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
)

// SetConfiguration tells the peers the hashes of this host's configuration. m may be nil.
func SetConfiguration(m *Mesh, c gossip.Configuration) {
	if m != nil {
		gossip.SetConfiguration(m.gossip, c)
	}
}

// compareConfigurations adds to each peer's status where its configuration differs from this host's.
func compareConfigurations(m *Mesh, peers []admin.PeerStatus) {
	own := gossip.ConfigurationOf(m.gossip, m.name)
	for i := range peers {
		theirs := gossip.ConfigurationOf(m.gossip, peers[i].Name)
		peers[i].ConfigDiffersIn, peers[i].ConfigChangedAt = own.Differing(theirs), theirs.Changed
	}
}
