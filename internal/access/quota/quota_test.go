package quota

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/gossip"
)

// service is three hosts in virtual time, whose rounds are out of step.
type service struct {
	hosts []*host
	mu    sync.Mutex // guards all hosts
}

type host struct {
	*service
	name     string
	limiters map[string]*limit.Limiter
	inbox    []gossip.Usage
	cut, off bool // from gossip; shareLimits
	ended    int  // watches
	mostSent int  // in one round
}

// simulate runs a test with hosts that have the default limits for alice and the others.
func simulate(t *testing.T, test func(a, b, c *host), others ...string) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		s := &service{}
		for _, name := range []string{"a", "b", "c"} {
			h := &host{service: s, name: name, limiters: map[string]*limit.Limiter{}}
			for _, client := range append(others, "alice") {
				h.limiters[client] = limit.New(limit.DefaultConfig())
			}
			s.hosts = append(s.hosts, h)
		}
		for _, h := range s.hosts {
			go Run(ctx, Options{
				Enabled:  func() (on bool) { h.do(func() { on = !h.off }); return on },
				Limiters: func() map[string]*limit.Limiter { return maps.Clone(h.limiters) },
				Exchange: h.exchange, EndWatches: h.end,
			})
			synctest.Sleep(170 * time.Millisecond)
		}
		test(s.hosts[0], s.hosts[1], s.hosts[2])
	})
}

func (s *service) do(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
}

func (h *host) exchange(own []gossip.Usage) (received []gossip.Usage) {
	h.do(func() {
		h.mostSent = max(h.mostSent, len(own))
		for _, peer := range h.hosts {
			for _, u := range own {
				if u.Node = h.name; peer != h && !h.cut && !peer.cut && !peer.off {
					peer.inbox = append(peer.inbox, u)
				}
			}
		}
		received, h.inbox = h.inbox, nil
	})
	return received
}

func (h *host) end(excess map[string]int) {
	for name, n := range excess {
		for range n {
			h.limiters[name].Done(limit.Watch)
		}
		h.do(func() { h.ended += n })
	}
}

// open tries to open n streams of alice, and returns how many were admitted.
func (h *host) open(kind limit.Kind, n int) (admitted int) {
	for admitted < n && h.limiters["alice"].Admit(kind) == nil {
		admitted++
	}
	return admitted
}

func (s *service) watches() (open, ended int) {
	for _, h := range s.hosts {
		open += h.limiters["alice"].Usage().Watches
		s.do(func() { ended += h.ended })
	}
	return open, ended
}

// flood has a client call each of the hosts 200 times a second, and returns how many
// requests each has admitted.
func flood(client string, d time.Duration, hosts ...*host) (each []int, all int) {
	each = make([]int, len(hosts))
	for range d / (5 * time.Millisecond) {
		for i, h := range hosts {
			if h.limiters[client].Ask() == nil {
				each[i]++
				all++
			}
		}
		time.Sleep(5 * time.Millisecond)
	}
	return each, all
}

// inAMinute is what the default limits allow: the burst, and the rate.
const inAMinute = 100 + 50*60

func near(got, want int) bool { return got >= want*97/100 && got <= want*103/100 }

func TestThreeHostsAllowTheRateOnce(t *testing.T) {
	simulate(t, func(a, b, c *host) {
		_, first := flood("alice", time.Second, a, b, c)
		each, rest := flood("alice", 59*time.Second, a, b, c)
		t.Logf("%d in the first second, %d in the first minute; after the first second %v", first, first+rest, each)
		if !near(first+rest, inAMinute) {
			t.Errorf("%d admitted in a minute, want about %d", first+rest, inAMinute)
		}
	})
}

func TestAClientOfOneHostGetsItsWholeLimitThere(t *testing.T) {
	simulate(t, func(a, _, _ *host) {
		watches, upgrades := a.open(limit.Watch, 300), a.open(limit.Upgrade, 30)
		_, requests := flood("alice", time.Minute, a)
		if _, ended := a.watches(); watches != 200 || upgrades != 10 || requests < inAMinute-1 || ended != 0 {
			t.Errorf("%d watches, %d of them ended, %d upgrades, %d requests", watches, ended, upgrades, requests)
		}
	})
}

func TestThreeHostsAllowTheWatchesOnce(t *testing.T) {
	simulate(t, func(a, b, c *host) {
		var over time.Duration
		for step := range 1800 { // three minutes of a client that reopens whatever is ended
			for _, h := range a.hosts {
				h.open(limit.Watch, 200)
			}
			open, _ := a.watches()
			if step == 0 && open != 600 {
				t.Fatalf("%d watches before any count has come, want 600", open)
			}
			if open > 210 {
				over = time.Duration(step+1) * 100 * time.Millisecond
			}
			synctest.Sleep(100 * time.Millisecond)
		}
		open, ended := a.watches()
		t.Logf("over 210 watches for %v; at last %d are open, %d were ended", over, open, ended)
		if open < 190 || open > 210 || over > 10*time.Second || ended > 450 {
			t.Errorf("%d open, %d ended, over the limit for %v", open, ended, over)
		}
		if err := c.limiters["alice"].Admit(limit.Watch); err == nil || !strings.Contains(err.Error(), "all hosts together") {
			t.Errorf("one more: %v", err)
		}
		b.do(func() { a.cut, b.cut = true, true })
		synctest.Sleep(2 * time.Second)
		if c.open(limit.Watch, 200); c.limiters["alice"].Usage().Watches != 200 {
			t.Error("the counts of lost hosts still hold")
		}
	})
}

func TestUpgradesOfOtherHostsCountUntilTheyEnd(t *testing.T) {
	simulate(t, func(a, b, _ *host) {
		a.open(limit.Upgrade, 7)
		synctest.Sleep(time.Second)
		if got := b.open(limit.Upgrade, 10); got != 3 {
			t.Errorf("%d admitted beside 7, want 3", got)
		}
		for range 7 {
			a.limiters["alice"].Done(limit.Upgrade)
		}
		synctest.Sleep(2 * time.Second)
		if got := b.open(limit.Upgrade, 10); got != 7 {
			t.Errorf("%d more admitted, want 7", got)
		}
	})
}

func TestAllWatchesOfADeadHostAreResumedAtOnce(t *testing.T) {
	for phase := time.Duration(0); phase < interval; phase += 50 * time.Millisecond {
		simulate(t, func(a, b, _ *host) {
			a.open(limit.Watch, 200)
			synctest.Sleep(10*time.Second + phase)
			a.do(func() { a.cut = true })
			resumed := b.open(limit.Watch, 200)
			synctest.Sleep(time.Minute)
			if _, ended := b.watches(); resumed != 200 || ended != 0 {
				t.Errorf("death at %v of a round: %d resumed, %d ended", phase, resumed, ended)
			}
		})
	}
}

func TestEachHostCountsAloneWithoutGossipOrTheSetting(t *testing.T) {
	for name, lose := range map[string]func(*host){"gossip": func(h *host) { h.cut = true }, "setting": func(h *host) { h.off = true }} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(a, b, c *host) {
				a.open(limit.Upgrade, 10)
				if _, shared := flood("alice", time.Minute, a, b, c); !near(shared, inAMinute) || b.open(limit.Upgrade, 1) != 0 {
					t.Fatalf("the limits were not shared: %d requests", shared)
				}
				a.do(func() { lose(a); lose(b); lose(c) })
				synctest.Sleep(5 * time.Second)
				if _, alone := flood("alice", time.Minute, a, b, c); !near(alone, 3*inAMinute) || b.open(limit.Upgrade, 11) != 10 {
					t.Errorf("%d requests, want about %d, and 10 upgrades", alone, 3*inAMinute)
				}
			})
		})
	}
}

func TestAmongThousandsOfPersonsTheHeaviestAreReported(t *testing.T) {
	var persons []string
	for i := range 3000 {
		persons = append(persons, fmt.Sprintf("team/%d", i))
	}
	simulate(t, func(a, b, c *host) {
		for _, h := range a.hosts {
			for _, person := range persons {
				if err := h.limiters[person].Admit(limit.Watch); err != nil {
					t.Fatal(err)
				}
			}
		}
		if _, got := flood("team/7", 20*time.Second, a, b, c); got > 1250 {
			t.Errorf("%d requests in 20 s, want about 1100", got)
		}
		if _, got := flood("team/8", 500*time.Millisecond, a); got < 100 {
			t.Errorf("another person has %d requests, want the whole burst", got)
		}
		a.do(func() {
			if a.mostSent != gossip.MaxUsages {
				t.Errorf("%d clients in a round, want %d", a.mostSent, gossip.MaxUsages)
			}
		})
	}, persons...)
}
