package balancer

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// configure changes some of a pool's configuration.
func configure(p *Pool[string], edit func(*Config)) {
	c := p.Config()
	edit(&c)
	p.Configure(c)
}

func TestConfigureKeepsABreakersState(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Ready)
		play(t, p, "a", "FFFFF")
		play(t, p, "b", "FFFF")
		configure(p, func(c *Config) {
			c.Breaker.ConsecutiveFailures, c.Breaker.OpenFor = 6, 30*time.Second
		})
		equal(t, "the open one", status(t, p, "a").Breaker, BreakerOpen)
		play(t, p, "b", "F")
		equal(t, "after five failures of six", status(t, p, "b").Breaker, BreakerClosed)
		play(t, p, "b", "F")
		equal(t, "after six", status(t, p, "b").Breaker, BreakerOpen)
		synctest.Sleep(7 * time.Second)
		equal(t, "opened for 5 s, after 7", status(t, p, "a").Breaker, BreakerHalfOpen)
		equal(t, "opened for 30 s, after 7", status(t, p, "b").Breaker, BreakerOpen)
		configure(p, func(c *Config) { c.Breaker.Window = time.Minute })
		equal(t, "half-open, with another window", status(t, p, "a").Breaker, BreakerHalfOpen)
		p.HalfOpenResult("a", true)
		play(t, p, "a", "FFFFF 50s")
		equal(t, "closed by a probe", status(t, p, "a").Breaker, BreakerClosed)
		play(t, p, "a", "F")
		equal(t, "six failures within the new window", status(t, p, "a").Breaker, BreakerOpen)
	})
}

func TestConfigureKeepsBindingsAndCounts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Ready, Ready)
		r := Request{Key: "k", Kind: CachedRead}
		held := mustPick(t, p, r)
		configure(p, func(c *Config) { c.Policy = PolicyRoundRobin })
		turns := map[string]int{}
		for range 8 {
			turns[picked(t, p, r)]++
		}
		equal(t, "turns", turns, map[string]int{"a": 2, "b": 2, "c": 2, "d": 2})
		configure(p, func(c *Config) { c.Policy = PolicySticky })
		for range 8 {
			equal(t, "bound to", picked(t, p, r), held.ID())
		}
		equal(t, "in flight", status(t, p, held.ID()).InFlight, int64(1))
		held.Done()
		equal(t, "in flight after the end", status(t, p, held.ID()).InFlight, int64(0))
	})
}

func TestConfigureLeavesASlowStartAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready)
		p.SetClass("a", Down)
		p.SetClass("a", Ready)
		synctest.Sleep(15 * time.Second)
		configure(p, func(c *Config) { c.SlowStart = time.Second })
		equal(t, "halfway", status(t, p, "a").Weight, 0.55)
		p.SetClass("b", Down)
		p.SetClass("b", Ready)
		synctest.Sleep(time.Second)
		equal(t, "the new one is over", status(t, p, "b").Weight, 1.0)
	})
}

func TestConfigureChangesTheRetryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready)
		for range 100 {
			picked(t, p, Request{})
		}
		configure(p, func(c *Config) { c.Retry.Budget = 1 })
		equal(t, "retries", retries(p), 130)
	})
}

// This test relies on the race detector.
func TestConfigureWhileRequestsGoOn(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	var work sync.WaitGroup
	for _, o := range []Outcome{Success, Failure} {
		work.Go(func() {
			for range 2000 {
				roundTrip(p, Request{Key: "k", Kind: Write}, o)
				p.Retry(false, nil)
			}
		})
	}
	for n := range 500 {
		configure(p, func(c *Config) {
			c.Policy, c.Breaker.Window = Policies()[n%len(Policies())], time.Duration(1+n%3)*time.Second
		})
	}
	work.Wait()
	for _, m := range p.Status() {
		equal(t, "in flight at "+m.ID, m.InFlight, int64(0))
	}
	p.Set(nil)
}
