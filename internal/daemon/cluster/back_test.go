package cluster

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
)

// A server can be back before its breaker's open time is over. That closes the breaker,
// which is reported, and the report needs the cluster's lock.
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
			c.roster.all()[id].assumed = true
			c.probed(id)
		}},
		{"by a change of the kubeconfig", func(c *cluster, _ string) { _ = c.roster.refresh() }},
	} {
		t.Run(back.name, func(t *testing.T) {
			c, id := idle(t)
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
