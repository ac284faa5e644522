package sim

import (
	"testing"
	"time"
)

// These tests are about the connections that a `kuberelay proxy` in use has in its pool.

func TestAWriteAfterAPauseTakesOneRoundTrip(t *testing.T) {
	const rtt = 100 * time.Millisecond
	withProxy(t, quietPlan(1, func(p *plan) { p.rtt, p.calls[0].kind = rtt, writeCall }), func(c caller) {
		c.succeeds(t, 0, slack)
		// After the last pause, the pool is empty.
		for _, pause := range []time.Duration{1500 * time.Millisecond, 7 * time.Second, 20 * time.Second, 33 * time.Second} {
			c.wait(c.ctx, pause)
			c.succeeds(t, 0, rtt*3/2)
		}
	})
}

func TestAWriteSucceedsRightAfterAChangeOfNetwork(t *testing.T) {
	for _, ago := range []time.Duration{0, 2 * time.Second, 8 * time.Second, 20 * time.Second} {
		withProxy(t, quietPlan(1, func(p *plan) { p.calls[0].kind = writeCall }), func(c caller) {
			c.succeeds(t, 0, slack)
			c.wait(c.ctx, 2*time.Second)
			c.apply(fault{kind: clientMoves}, true)
			c.wait(c.ctx, ago)
			c.succeeds(t, 0, slack)
		})
	}
}

// The load balancer keeps the dead backend's connections, and new ones fail until it has noticed.
func TestAReadSurvivesALoadBalancersDeadBackend(t *testing.T) {
	const death, noticed = 10 * time.Second, 15 * time.Second
	for name, edit := range map[string]func(*plan){
		"with HTTP/2":            func(*plan) {},
		"without":                func(p *plan) { p.http1 = true },
		"a limit on connections": func(p *plan) { p.maxConnections = 6 },
	} {
		t.Run(name, func(t *testing.T) {
			p := quietPlan(1, edit)
			p.fewRights, p.faults = true, []fault{{kind: deadBackend, from: death, to: noticed}}
			withProxy(t, p, func(c caller) {
				c.succeeds(t, 0, slack)
				c.wait(c.ctx, death+time.Millisecond-c.now())
				if c.succeeds(t, 0, 10*time.Second); c.now() < noticed {
					t.Error("the read has met no dead connection")
				}
			})
		})
	}
}

// deadBackend is a fault that no generated plan has.
const deadBackend faultKind = "the load balancer's backend has lost power"
