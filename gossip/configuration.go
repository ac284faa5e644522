package gossip

import (
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Configuration is what a node publishes so that peers can tell where their configurations
// differ. The configuration itself is never sent.
type Configuration struct {
	// Sections maps the name of each section to a short hash of its content. All names and hashes
	// together must fit into 600 bytes.
	Sections map[string]string
	// Clusters maps the name of each cluster to a short hash of its identity. It omits the clusters
	// whose identity the node does not know.
	Clusters map[string]string
	// Changed is when one of the sections last changed, by the node's clock.
	Changed time.Time
}

var configurationSubject = replica.Subject{Kind: wire.Fact_CONFIGURATION}

// SetConfiguration publishes the hashes of this node's configuration, if they have changed.
func (m *Mesh) SetConfiguration(c Configuration) {
	sent := &wire.Configuration{ChangedMs: wire.Milliseconds(c.Changed)}
	for _, name := range slices.Sorted(maps.Keys(c.Sections)) {
		sent.Sections = append(sent.Sections, &wire.Section{Name: name, Hash: []byte(c.Sections[name])})
	}
	bodies := map[replica.Subject][]byte{configurationSubject: wire.Body(sent)}
	// Each cluster is published as a separate fact, because a single fact is too small for all clusters.
	for name, hash := range c.Clusters {
		id, _ := rawID(nameID("cluster", name))
		body := wire.Body(&wire.Configuration{Sections: []*wire.Section{{Name: name, Hash: []byte(hash)}}})
		bodies[replica.Subject{Kind: wire.Fact_CONFIGURATION, Upstream: id}] = body
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	m.known.own.setAll(wire.Fact_CONFIGURATION, bodies)
}

// ConfigurationOf returns what a node, which may be this one, has published. It returns the zero
// value if the node has published nothing valid.
func (m *Mesh) ConfigurationOf(node string) Configuration {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	return m.configurationOf(node)
}

// configurationOf is [Mesh.ConfigurationOf] for a caller that holds known.mu.
func (m *Mesh) configurationOf(node string) Configuration {
	sent, err := m.known.replica.Fact(node, configurationSubject).Configuration()
	if err != nil || len(sent.GetSections()) == 0 {
		return Configuration{}
	}
	c := Configuration{Sections: make(map[string]string), Changed: wire.Time(sent.GetChangedMs())}
	for _, s := range sent.GetSections() {
		c.Sections[s.GetName()] = string(s.GetHash())
	}
	for _, f := range m.known.replica.Facts(node) {
		if f.GetKind() != wire.Fact_CONFIGURATION || len(f.GetUpstream()) == 0 {
			continue
		}
		if cluster, err := f.Configuration(); err == nil && len(cluster.GetSections()) == 1 {
			if c.Clusters == nil {
				c.Clusters = make(map[string]string)
			}
			s := cluster.GetSections()[0]
			c.Clusters[s.GetName()] = string(s.GetHash())
		}
	}
	return c
}

// Differing returns the sorted names of the sections that both configurations have, with
// different hashes, and then "cluster NAME" for each of [Configuration.OtherClusters].
func (c Configuration) Differing(other Configuration) []string {
	parts := differingKeys(c.Sections, other.Sections)
	for _, name := range c.OtherClusters(other) {
		parts = append(parts, "cluster "+name)
	}
	return parts
}

// OtherClusters returns the sorted names under which two configurations have different clusters.
func (c Configuration) OtherClusters(other Configuration) []string {
	return differingKeys(c.Clusters, other.Clusters)
}

func differingKeys(own, other map[string]string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(own)) {
		if hash, ok := other[name]; ok && hash != own[name] {
			names = append(names, name)
		}
	}
	return names
}
