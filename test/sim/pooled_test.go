//go:build slow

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

// muteLinks makes the open connections stop forwarding, without an error. Those of the probes survive.
func (c caller) muteLinks() {
	for _, l := range c.net.of(func(l *link) bool { return l.accepted.Load() }) {
		if len(c.sightings(func(s sighting) bool { return s.link == l && s.path == "/readyz" })) == 0 {
			l.Update(func() { l.muted = true })
		}
	}
}

// A list without a limit is too expensive to repeat on suspicion.
func TestAListOnAVanishedConnectionEndsNoLaterThanDirectly(t *testing.T) {
	listTwice := func(c caller) (took time.Duration, failure string) {
		c.wait(c.ctx, 5*time.Second)
		c.succeeds(t, 0, slack)
		c.wait(c.ctx, 100*time.Millisecond)
		c.muteLinks()
		began := c.now()
		failure = c.makeCall(0).failure
		return c.now() - began, failure
	}
	for _, command := range []string{"proxy", "serve"} { // over HTTP/2, and over HTTP/1.1
		p := quietPlan(1, func(p *plan) { p.command, p.fewRights, p.calls[0].kind = command, true, listCall })
		var directly time.Duration
		visit(t, p, logger(t), func(s *site) { directly, _ = listTwice(s.directly()) })
		withProxy(t, p, func(c caller) {
			took, failure := listTwice(c)
			if t.Logf("%s: %v, and %v directly", command, took, directly); took < time.Second {
				t.Error("the list has met no dead connection")
			}
			if failure != "" || took > min(directly, 15*time.Second) {
				t.Errorf("%s: want success within 15 s: %s", command, failure)
			}
		})
	}
}

func TestAWriteAvoidsTheConnectionOnWhichAReadHasHung(t *testing.T) {
	// With few permissions there is no discovery, and so no second upstream for a hedge.
	for name, fewRights := range map[string]bool{"after a repeat": true, "after a hedge": false} {
		t.Run(name, func(t *testing.T) {
			p := quietPlan(1, func(p *plan) { p.fewRights, p.calls = fewRights, append(p.calls, call{kind: writeCall}) })
			withProxy(t, p, func(c caller) {
				c.wait(c.ctx, 5*time.Second)
				c.succeeds(t, 1, slack)
				c.muteLinks()
				began := c.now()
				if c.succeeds(t, 0, 3*time.Second); c.now()-began < 5*p.rtt {
					t.Error("the read has met no dead connection")
				}
				c.succeeds(t, 1, 1500*time.Millisecond)
			})
		})
	}
}

// deadBackend is a fault that no generated plan has.
const deadBackend faultKind = "the load balancer's backend has lost power"
