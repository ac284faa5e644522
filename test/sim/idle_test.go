//go:build slow

package sim

import (
	"slices"
	"testing"
	"time"
)

// These tests are about what a `kuberelay proxy` sends on its own, in worlds of the oracle's kind.

// quietPlan is a world without faults, in which a client reads once.
func quietPlan(addresses int, edit func(p *plan)) *plan {
	p := &plan{command: "proxy", rtt: 10 * time.Millisecond, v4: addresses, calls: []call{{kind: readCall, at: time.Second}}}
	if edit != nil {
		edit(p)
	}
	return p
}

// withProxy runs a func beside a proxy in the world of a plan.
func withProxy(t *testing.T, p *plan, do func(c caller)) {
	t.Helper()
	findings := visit(t, p, logger(t), func(s *site) {
		c, stop := s.throughKuberelay(false)
		defer stop()
		do(c)
	})
	for _, f := range findings {
		t.Error(f)
	}
}

// ownRequests lists what kuberelay has sent on its own in a span of time.
func (s *site) ownRequests(from, to time.Duration) []sighting {
	return s.sightings(func(one sighting) bool { return one.call < 0 && from <= one.at && one.at < to })
}

func TestAnIdleProxySendsOneRequestAMinute(t *testing.T) {
	always := func(kind faultKind) func(*plan) {
		return func(p *plan) { p.faults = []fault{{kind: kind, from: 10 * time.Second, to: forever}} }
	}
	for name, p := range map[string]*plan{
		"one address":                     quietPlan(1, nil),
		"two addresses":                   quietPlan(2, nil),
		"thirty addresses":                quietPlan(30, nil),
		"a user with few rights":          quietPlan(8, func(p *plan) { p.fewRights = true }),
		"a gateway that fails all probes": quietPlan(3, func(p *plan) { p.health = "503" }),
		"a balancer that cuts idle ones":  quietPlan(3, func(p *plan) { p.idleCut = 35 * time.Second }),
		"an address that refuses":         quietPlan(3, func(p *plan) { p.first = refusing }),
		"an authorizer that fails":        quietPlan(3, always(failingAuthorizer)),
		"a gateway that answers 429":      quietPlan(3, always(allThrottled)),
	} {
		t.Run(name, func(t *testing.T) {
			withProxy(t, p, func(c caller) {
				if o := c.makeCalls()[0]; o.failure != "" {
					t.Errorf("the read: %s", o.failure)
				}
				idle := c.now() + restsWithin
				time.Sleep(12 * time.Minute) // that includes two lookups of API groups
				for _, first := range c.ownRequests(idle, forever) {
					if sent := c.ownRequests(first.at, first.at+time.Minute); len(sent) > 1 {
						t.Errorf("%d requests in the minute from %v: %v", len(sent), first.at, sent)
						return
					}
				}
			})
		})
	}
}

func TestAnIdleProxyLeavesAServerThatFrozeMeanwhile(t *testing.T) {
	const inTime = 4 * time.Second
	for _, kind := range []callKind{readCall, listCall, writeCall} {
		for _, frozenFor := range []time.Duration{time.Millisecond, 5 * time.Second, time.Minute} {
			t.Run(string(kind)+" after "+frozenFor.String(), func(t *testing.T) {
				p := quietPlan(3, func(p *plan) { p.calls = append(p.calls, call{kind: kind}) })
				withProxy(t, p, func(c caller) {
					time.Sleep(10 * time.Second) // until all addresses are verified
					c.makeCall(0)
					used := c.sightings(func(s sighting) bool { return s.call == 0 })[0].address
					front := c.fronts[slices.IndexFunc(c.fronts, func(h *host) bool { return h.name == used })]
					time.Sleep(5*time.Minute - frozenFor)
					c.net.freeze(front, true)
					time.Sleep(frozenFor)

					begin := c.now()
					if o := c.makeCall(1); o.failure != "" || c.now() > begin+inTime {
						t.Errorf("answered after %v, want success within %v: %s", c.now()-begin, inTime, o.failure)
					}
					c.net.freeze(front, false)
					time.Sleep(time.Second)
					if came := c.sightings(func(s sighting) bool { return s.call == 1 }); kind == writeCall && len(came) != 1 {
						t.Errorf("the write came to %v, want it once", came)
					}
				})
			})
		}
	}
}

func TestA429NeverRaisesOwnTraffic(t *testing.T) {
	const from, to = 20 * time.Second, 140 * time.Second
	busy := func(p *plan) {
		for at := 2 * time.Second; at < to; at += time.Second {
			p.calls = append(p.calls, call{kind: readCall, at: at})
		}
	}
	for name, p := range map[string]*plan{
		"one address":                    quietPlan(1, busy),
		"eight addresses":                quietPlan(8, busy),
		"eight addresses and few rights": quietPlan(8, func(p *plan) { busy(p); p.fewRights = true }),
		"eight addresses and no client":  quietPlan(8, nil),
	} {
		t.Run(name, func(t *testing.T) {
			count := func(faults ...fault) (sent []sighting) {
				p.faults = faults
				withProxy(t, p, func(c caller) {
					c.makeCalls()
					c.wait(c.ctx, to-c.now())
					sent = c.ownRequests(from, to)
				})
				return sent
			}
			usual, throttled := count(), count(fault{kind: allThrottled, from: from, to: forever})
			if len(throttled) == 0 || len(throttled) > len(usual) {
				t.Errorf("%d requests that get 429, and %d otherwise; want some, and not more", len(throttled), len(usual))
			}
		})
	}
}
