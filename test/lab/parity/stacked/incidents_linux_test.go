package stacked

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// shutdownGrace is how long an API server gets after SIGTERM. With open watches, it would take a minute.
const shutdownGrace = 2 * time.Second

// incident strikes the node that the client uses, whose etcd member is a follower.
type incident struct {
	name   string
	lasts  bool // the node is still broken when the run ends
	strike func(t *testing.T, used *lab.StackedNode)
}

var incidents = []incident{
	{"etcd member frozen", true, func(t *testing.T, used *lab.StackedNode) { check(t, used.FreezeEtcd(step(t))) }},
	{"etcd member killed", true, func(_ *testing.T, used *lab.StackedNode) { used.KillEtcd() }},
	{"etcd member partitioned", true, func(t *testing.T, used *lab.StackedNode) { check(t, used.Partition()) }},
	{"etcd member stalls for 3 s", false, func(t *testing.T, used *lab.StackedNode) { stall(t, 3*time.Second, used) }},
	{"leader change", false, func(t *testing.T, used *lab.StackedNode) { check(t, cluster.MoveLeader(step(t), used)) }},
	{"quorum lost for 6 s", false, func(t *testing.T, used *lab.StackedNode) {
		stall(t, 6*time.Second, cluster.Other(used), cluster.Other(cluster.Other(used)))
	}},
	{"network gap of 2.7 s", false, func(t *testing.T, used *lab.StackedNode) {
		check(t, used.Disconnect())
		gap, cancel := context.WithTimeout(t.Context(), 2700*time.Millisecond)
		defer cancel()
		if _, err := newClient(t, used.URL()).send(gap, http.MethodGet, "/version", ""); err == nil {
			t.Error("the node still responds, so there was no incident")
		}
		<-gap.Done()
		check(t, used.Reconnect())
	}},
	{"node powered off", true, func(t *testing.T, used *lab.StackedNode) { check(t, used.PowerOff()) }},
	{"rolling restart", false, restartAll},
	{"node replaced", true, func(t *testing.T, used *lab.StackedNode) {
		check(t, cluster.Join(step(t)))
		check(t, cluster.Remove(step(t), used, shutdownGrace))
	}},
}

// restartAll restarts the API servers in turn, beginning with that of n.
func restartAll(t *testing.T, n *lab.StackedNode) {
	for range cluster.Nodes {
		n.StopAPIServer(step(t), shutdownGrace)
		if n.Ready(step(t)) == nil {
			t.Error("the API server still runs, so there was no restart")
		}
		check(t, cluster.Recover(step(t)))
		n = cluster.Other(n)
	}
}

func stall(t *testing.T, d time.Duration, nodes ...*lab.StackedNode) {
	for _, n := range nodes {
		check(t, n.FreezeEtcd(step(t)))
	}
	time.Sleep(d)
	for _, n := range nodes {
		check(t, n.ResumeEtcd())
	}
}

func TestIncidents(t *testing.T) {
	chosen := incidents
	if testing.Short() {
		chosen = incidents[:1]
	}
	table := "failed reads / failed writes / longest staleness of the watch / lost leases\n| incident |"
	for _, f := range fronts {
		table += " " + f.name + " |"
	}
	table += "\n|---|" + strings.Repeat("---|", len(fronts))
	for _, i := range chosen {
		t.Run(i.name, func(t *testing.T) {
			table += "\n| " + i.name + " |"
			for _, f := range fronts {
				var cell string
				t.Run(f.name, func(t *testing.T) { cell = measure(t, f, i); t.Log("result:", cell) })
				table += " " + cell + " |"
			}
		})
	}
	fmt.Println(table)
}

func measure(t *testing.T, f front, i incident) string {
	awaitHealthyCluster(t)
	w, used := startWorkloadBehind(t, f.start(t))
	time.Sleep(retryPeriod)

	i.strike(t, used)
	w.awaitCurrent(t)
	if !testing.Short() {
		time.Sleep(retryPeriod) // a front may still close connections, and a renewal of the lease must begin
	}
	cell := w.finish(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if i.lasts {
		if _, err := newClient(t, used.URL()).create(ctx); err == nil {
			t.Error("the node still works, so there was no incident")
		}
	}
	return cell
}

// awaitHealthyCluster ends the previous incident, and waits until the cluster lists all nodes.
func awaitHealthyCluster(t *testing.T) {
	check(t, cluster.Recover(step(t)))
	const slice = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"
	for _, n := range cluster.Nodes {
		direct := newClient(t, n.URL())
		await(t, n.Address()+" to be listed", func() error {
			listed, err := direct.send(t.Context(), http.MethodGet, slice, "")
			if ip, _, _ := strings.Cut(n.Address(), ":"); err == nil && !strings.Contains(listed, `"`+ip+`"`) {
				err = fmt.Errorf("the EndpointSlice is %s", listed)
			}
			return err
		})
	}
}

// nodeBehind returns the node that a front sends the client to. An API server names itself in /api.
func nodeBehind(t *testing.T, front client) *lab.StackedNode {
	var api string
	await(t, "a response", func() (err error) { api, err = front.send(t.Context(), http.MethodGet, "/api", ""); return err })
	i := slices.IndexFunc(cluster.Nodes, func(n *lab.StackedNode) bool { return strings.Contains(api, n.Address()) })
	if i < 0 {
		t.Fatalf("/api names no node: %s", api)
	}
	return cluster.Nodes[i]
}
