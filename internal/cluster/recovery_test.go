package cluster

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// A server can recover while its breaker is still open. That closes the breaker, and reporting the change
// must not deadlock on the cluster's lock.
func TestAServerIsUsedAgainWhileItsBreakerIsOpen(t *testing.T) {
	for _, back := range []struct {
		name string
		by   func(c *cluster, id string)
	}{
		{"by a probe", func(c *cluster, id string) {
			c.onTransition(health.Transition{ID: id, From: health.Down, To: health.Ready})
		}},
		{"by what peers see", func(c *cluster, id string) { c.assume(id, gossip.StateReady) }},
		{"by its first probe, in spite of what peers see", func(c *cluster, id string) {
			c.members.all()[id].assumed = true
			c.markProbed(id)
		}},
		{"by a change of the kubeconfig", func(c *cluster, _ string) { _ = c.members.refresh() }},
	} {
		testnet.Run(t, back.name, func(t *testing.T) {
			c, id := unstarted(t)
			for range c.Config().Balancer.Breaker.ConsecutiveFailures {
				a, _ := c.pool.Pick(balancer.Request{})
				a.Report(balancer.Failure)
				a.Done()
			}
			if s, _ := c.pool.Breaker(id); s != balancer.BreakerOpen {
				t.Fatalf("the breaker is %s: this shows nothing", s)
			}
			c.pool.SetClass(id, balancer.Down)
			done := make(chan struct{})
			go func() {
				back.by(c, id)
				close(done)
			}()
			select {
			case <-done:
			case <-time.After(time.Minute):
				t.Fatal("it waits for a lock that it holds")
			}
			if s, _ := c.pool.Breaker(id); s != balancer.BreakerClosed || c.pool.Eligible() != 1 {
				t.Errorf("breaker %s, %d servers are used", s, c.pool.Eligible())
			}
		})
	}
}
