package gossip

import (
	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// SetReady publishes the names of the clusters for which this node is ready, if they have changed.
func (m *Mesh) SetReady(clusters []string) {
	bodies := make(map[replica.Subject][]byte, len(clusters))
	for _, name := range clusters {
		bodies[readinessFor(name)] = wire.Body(&wire.Readiness{Cluster: wire.Cut(name, wire.MaxName)})
	}
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	m.known.own.setAll(wire.Fact_READINESS, bodies)
}

// IsReady reports whether a node has last published that it is ready for a cluster.
func (m *Mesh) IsReady(node, cluster string) bool {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	return len(m.known.replica.Fact(node, readinessFor(cluster)).GetBody()) > 0
}

func readinessFor(cluster string) replica.Subject {
	id, _ := rawID(nameID("cluster", cluster)) // nameID returns only valid IDs
	return replica.Subject{Kind: wire.Fact_READINESS, Upstream: id}
}
