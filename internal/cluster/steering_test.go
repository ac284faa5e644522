package cluster

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The first fake stands for a load balancer or a forwarded port.
func TestTwoAddressesOfASingleAPIServerAreNotCompared(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 3)
		c := startProbes(t, all[0])
		for _, listed := range [][]string{{all[1].Addr}, {all[1].Addr, all[2].Addr}} {
			for _, s := range all {
				s.SetEndpoints(listed...)
			}
			if err := c.discovery.Lookup(t.Context()); err != nil {
				t.Fatal(err)
			}
			if same := c.SameServer(all[0].Addr, all[1].Addr); same != (len(listed) == 1) {
				t.Errorf("the cluster lists %v; the same server: %t", listed, same)
			}
		}
	})
}

func TestAFailedRequestWaitsOnlyWhileAnotherServerIsBeingVerified(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		waits := func(c *cluster, started time.Time) bool {
			c.started.Store(&started)
			until, _ := c.Starting(all[0].Addr)
			return until.Equal(started.Add(2 * time.Second))
		}
		recently := time.Now().Add(time.Hour) // however slow the test is
		if waits(buildWithServers(t, all[:1]), recently) || !waits(buildWithServers(t, all[:1], discovers), recently) {
			t.Error("with one server, a request should wait for discovery, and for nothing else")
		}
		c := buildWithServers(t, all)
		if waits(c, time.Now().Add(-3*time.Second)) || !waits(c, recently) {
			t.Error("a request should wait for an unverified server, but only in the first 2 s")
		}
		changed := c.progress.next()
		c.Start(t.Context())
		for ; waits(c, recently); changed = c.progress.next() {
			select {
			case <-changed:
			case <-time.After(time.Minute):
				t.Fatal("the request is not woken")
			}
		}
	})
}
