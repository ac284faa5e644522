//go:build matrix

package e2e

import (
	"context"
	"maps"
	"net"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestOneNameWithThreeAddresses reaches the cluster as clients of a managed one do: by a
// DNS name, without discovery. Under 100 requests a second and 20 watches, the address in
// use refuses connections, the next one goes silent, and the third is replaced by a fourth.
// No read fails, and no watch ends.
func TestOneNameWithThreeAddresses(t *testing.T) {
	const (
		name = "kubernetes.default.svc" // in the API servers' certificate
		port = "6443"
		rate = 100
	)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Minute)
	defer cancel()
	network := newOwnNetwork(t)
	doors := make(map[string]*lab.Door) // by host:port
	open := func(host string, s *lab.Server) {
		address := net.JoinHostPort(host, port)
		check(t, network.do(func() (err error) {
			doors[address], err = s.OpenDoor(address)
			return err
		}))
		t.Cleanup(doors[address].Close)
	}
	hosts := []string{"127.0.1.1", "127.0.1.2", "127.0.1.3"}
	for i, host := range hosts {
		open(host, cluster.Servers[i])
	}
	network.resolve(name, hosts...)

	n := newTenant(ctx, t)
	r := network.startRelay("--kubeconfig="+n.kubeconfig, "--server=https://"+net.JoinHostPort(name, port))
	configMaps := n.configMaps(ctx, t)
	configMaps.watchAllWays(ctx, 20, func(int) *relay { return r })
	// Before 1.34, only a change shows that the initial state of a watch is complete.
	check(t, cluster.Create(ctx, configMaps.path, map[string]any{"metadata": map[string]any{"name": steady}}))
	check(t, cluster.Do(ctx, http.MethodDelete, configMaps.path+"/"+steady, nil, nil))
	l, stop := n.startLoad(r, rate)
	// Also after a fatal error, the requests and watches say what clients have seen.
	defer func() {
		stop()
		l.checkReads(t)
		configMaps.check(ctx)
		l.checkCreates(t)
	}()

	// next returns the working address that has the most connections.
	working := slices.Sorted(maps.Keys(doors))
	next := func() string {
		l.awaitMore(2 * rate)
		address := slices.MaxFunc(working, func(a, b string) int { return doors[a].Connections() - doors[b].Connections() })
		if doors[address].Connections() == 0 {
			t.Fatalf("none of %v is in use", working)
		}
		working = slices.DeleteFunc(working, func(a string) bool { return a == address })
		return address
	}
	refusing := next()
	doors[refusing].Close()
	silent := next()
	check(t, doors[silent].Blackhole())
	for _, address := range []string{refusing, silent} {
		r.awaitState(address, "DOWN", 10*time.Second)
	}

	replaced := next()
	const successor = "127.0.1.4"
	open(successor, cluster.Servers[0])
	hosts[slices.Index(hosts, strings.TrimSuffix(replaced, ":"+port))] = successor
	network.resolve(name, hosts...)
	// A provider keeps an address for a while after it has left the name.
	r.awaitState(net.JoinHostPort(successor, port), "READY", 10*time.Second)
	doors[replaced].Close()
	r.await(replaced+" forgotten", time.Minute, func(all map[string]upstream) bool { return all[replaced].ID == "" })
	l.awaitMore(2 * rate)
}
