package balancer

import (
	"strconv"
	"testing"
	"testing/synctest"
	"time"
)

// Round robin without slow start leaves 63 % at one server. A pool's hash cannot be seeded, so there are
// enough nodes to put the limit over five standard deviations above the mean.
func TestConnectionsSpreadAfterARollingRestart(t *testing.T) {
	const nodes, limit = 4500, 4500 * 3 / 4
	for _, policy := range Policies() {
		for _, processes := range []int{1, nodes} {
			synctest.Test(t, func(t *testing.T) {
				pools, at := make([]*Pool[string], processes), make([]Attempt[string], nodes)
				for i := range pools {
					pools[i] = newTestPool(policy, Ready, Ready, Ready)
				}
				connect := func(node int) {
					at[node] = mustPick(t, pools[node%processes], Request{Key: strconv.Itoa(node), Kind: Upgrade, Passthrough: true})
				}
				for node := range at {
					connect(node)
				}
				for _, id := range []string{"a", "b", "c"} {
					for _, p := range pools {
						p.SetClass(id, Down)
					}
					for node, a := range at {
						if a.ID() == id {
							a.Done()
							connect(node)
						}
					}
					for _, p := range pools {
						p.SetClass(id, Ready)
					}
					synctest.Sleep(20 * time.Second)
				}
				count := map[string]int{}
				for _, a := range at {
					count[a.ID()]++
				}
				if max(count["a"], count["b"]) > limit {
					t.Errorf("%s in %d processes: the servers have %v", policy, processes, count)
				}
			})
		}
	}
}
