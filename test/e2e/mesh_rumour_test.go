package e2e

import (
	"slices"
	"testing"
	"time"
)

// TestMeshRumour kills an API server that only the first node uses, and that the others do not
// probe during the test. Nodes with gossip must have it DOWN; nodes without gossip do not notice.
func TestMeshRumour(t *testing.T) {
	restored(t)
	network := newMeshNetwork(t, meshNodes)
	_, loads, clients := meshPeople(t)
	o := meshOptions{clients: clients, healthCheck: ", healthCheck: {interval: 1h}"}
	with := startMesh(t, network, o)
	o.alone = true
	without := startMesh(t, network, o)
	var running []*meshLoad
	for _, m := range []*mesh{with, without} {
		running = append(running, m.startLoad(loads, m.nodes[0]))
	}
	victim := cluster.Servers[1]
	id := network.servers[1]
	killed := time.Now()
	check(t, victim.Kill())
	for _, l := range running {
		l.loads[0].struck = time.Now()
	}

	var after []time.Duration
	for _, n := range with.nodes {
		n.awaitState(id, "DOWN", waitLimit)
		all, err := n.upstreams()
		check(t, err)
		after = append(after, all[id].Since.Sub(killed))
	}
	t.Logf("DOWN after kill -9 on the three nodes: %v", after)
	measured(t, "the last node followed the first", slices.Max(after)-after[0], time.Second)
	without.nodes[0].awaitState(id, "DOWN", waitLimit)
	if !slices.ContainsFunc(without.nodes[1:], func(n *meshNode) bool {
		all, err := n.upstreams()
		check(t, err)
		return all[id].State != "DOWN"
	}) {
		t.Error("this test shows nothing: all nodes without gossip have it DOWN, too")
	}
	for _, l := range running {
		l.check(t, true)
	}
}
