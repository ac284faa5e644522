//go:build slow

package sim

import (
	"fmt"
	"net/http"
	"testing"
	"time"
)

// These tests are about a `kuberelay proxy` on a laptop's network, in worlds of the oracle's kind.

// succeeds makes a call now, and returns the address at which it has arrived last.
func (c caller) succeeds(t *testing.T, call int, within time.Duration) (address string) {
	t.Helper()
	begin := c.now()
	if o := c.makeCall(call); o.failure != "" || c.now() > begin+within {
		t.Errorf("the %s at %v took %v, want success within %v: %s", c.calls[call].kind, begin, c.now()-begin, within, o.failure)
		return ""
	}
	came := c.sightings(func(s sighting) bool { return s.call == call })
	return came[len(came)-1].address
}

func TestTheFirstCallAfterAChangeOfNetworkSucceeds(t *testing.T) {
	for _, kind := range []callKind{readCall, listCall, writeCall} {
		for _, http1 := range []bool{false, true} {
			for _, idle := range []time.Duration{7 * time.Second, 67 * time.Second, 127 * time.Second} {
				t.Run(fmt.Sprintf("a %s after %v, only HTTP/1.1: %t", kind, idle, http1), func(t *testing.T) {
					p := quietPlan(1, func(p *plan) { p.calls[0].kind, p.http1 = kind, http1 })
					withProxy(t, p, func(c caller) {
						c.succeeds(t, 0, slack)
						time.Sleep(idle)
						c.apply(fault{kind: clientMoves}, true)
						c.succeeds(t, 0, mostLate)
					})
				})
			}
		}
	}
}

func TestASlowResponseOutlastsALoadBalancersIdleTimeout(t *testing.T) {
	const work = 58 * time.Second
	for _, kind := range []callKind{listCall, writeCall} {
		p := quietPlan(1, func(p *plan) {
			p.idleCut, p.calls = 35*time.Second, append(p.calls, call{kind: kind, work: work})
		})
		withProxy(t, p, func(c caller) {
			c.succeeds(t, 0, slack)
			c.succeeds(t, 1, work+slack)
			c.succeeds(t, 0, slack) // not over the same connection
		})
	}
}

func TestServeSparesTheUnusedAddressesOfAName(t *testing.T) {
	perMinute := func(addresses int) (n int) {
		withProxy(t, quietPlan(addresses, func(p *plan) { p.command = "serve" }), func(c caller) {
			time.Sleep(4 * time.Minute)
			n = len(c.ownRequests(time.Minute, forever)) / 3
		})
		return n
	}
	if three, eight := perMinute(3), perMinute(8); three < 90 || eight > three*11/10 {
		t.Errorf("%d requests a minute for eight addresses, and %d for three", eight, three)
	}
}

func TestAProxyUsesItsKubeconfigsServerWhileThatIsHealthy(t *testing.T) {
	for seed := range uint64(6) {
		withProxy(t, quietPlan(1, func(p *plan) { p.seed, p.private = seed, overVPN }), func(c caller) {
			public := c.fronts[0]
			expect := func(when, want string) {
				if got := c.succeeds(t, 0, slack); got != want {
					t.Errorf("%s, a read went to %s, want %s", when, got, want)
				}
			}
			time.Sleep(10 * time.Second)
			expect("at first", public.name)
			c.net.crash(public, true)
			expect("after a crash", privateAddress)
			c.net.crash(public, false)
			time.Sleep(20 * time.Second)
			expect("before a rest", privateAddress)
			time.Sleep(time.Minute)
			expect("after a rest", public.name)
		})
	}
}

// docs/http.md: Retry-After carries kubectl through a restart, and is left out once the outage is 30 s old.
func TestRetryAfterIsOmittedAfter30SecondsOfAnOutage(t *testing.T) {
	const from = 10 * time.Second
	for _, command := range []string{"proxy", "serve"} {
		p := quietPlan(1, func(p *plan) { p.command, p.faults = command, []fault{{kind: serverAway, from: from, to: forever}} })
		withProxy(t, p, func(c caller) {
			for _, step := range []struct {
				at   time.Duration
				want string
			}{{time.Second, "1"}, {27 * time.Second, "1"}, {32 * time.Second, ""}, {10 * time.Minute, ""}} {
				c.wait(c.ctx, from+step.at-c.now())
				resp, err := c.transport.RoundTrip(c.request(c.ctx, 0))
				if err != nil {
					t.Error(err)
					return
				}
				resp.Body.Close()
				if got := resp.Header.Get("Retry-After"); resp.StatusCode != http.StatusServiceUnavailable || got != step.want {
					t.Errorf("%s, %v into the outage: %d with Retry-After %q, want 503 with %q", command, step.at, resp.StatusCode, got, step.want)
				}
			}
		})
	}
}
