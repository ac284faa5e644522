//go:build slow && !race

// These tests make millions of picks on one goroutine, for which the race detector
// needs a minute.

package balancer

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// TestBindingsAreStableInAStablePool checks the guarantee of sticky with as
// many identities as a large site has: each stays on its member, and if a
// member goes away, only its own identities move.
func TestBindingsAreStableInAStablePool(t *testing.T) {
	for _, n := range []int{20_000, 200_000} {
		t.Run(fmt.Sprint(n), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				p := newTestPool(PolicySticky, Ready, Ready, Ready, Ready)
				names, at := keys(n), make([]string, n)
				counts := map[string]int{}
				for i, key := range names {
					at[i] = ask(p, Request{Key: key, Kind: CachedRead})
					counts[at[i]]++
				}
				quarter := map[string]float64{"a": .25, "b": .25, "c": .25, "d": .25}
				near(t, "identities", counts, quarter, 0.02)

				// moved asks for all of them again, and reports how many have
				// moved from one member, and from others.
				moved := func(from string) (own, others int) {
					for i, key := range names {
						is := ask(p, Request{Key: key, Kind: Kind(i % 4)})
						switch {
						case is == at[i]:
						case at[i] == from:
							own++
						default:
							others++
						}
						at[i] = is
					}
					return own, others
				}
				for round := range 3 {
					synctest.Sleep(bindingIdle)
					if _, others := moved(""); others != 0 {
						t.Fatalf("round %d: %d identities moved", round, others)
					}
				}
				p.SetClass("b", Down)
				if own, others := moved("b"); own != counts["b"] || others != 0 {
					t.Errorf("b went: %d of its %d identities moved, and %d others", own, counts["b"], others)
				}
				p.SetClass("b", Ready)
				if _, others := moved(""); others != 0 {
					t.Errorf("b came back: %d identities moved", others)
				}
				clear(counts)
				for _, id := range at {
					counts[id]++
				}
				near(t, "identities without b", counts, map[string]float64{"a": 1. / 3, "b": 0, "c": 1. / 3, "d": 1. / 3}, 0.02)
			})
		})
	}
}

// TestAFloodOfIdentitiesEvictsNoBinding sends each request with another
// credential. Memory is bounded, and all identities stay on their members,
// whether they are remembered or not.
func TestAFloodOfIdentitiesEvictsNoBinding(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Ready)
		honest, at := keys(10_000), map[string]string{}
		for _, key := range honest {
			at[key] = ask(p, Request{Key: key})
		}
		madeUp := func(i int) string { return fmt.Sprintf("made up %d", i) }
		for i := range 420_000 {
			ask(p, Request{Key: madeUp(i)})
			if i%50_000 == 0 {
				synctest.Sleep(time.Second)
			}
		}
		equal(t, "identities that are remembered", p.bindings.len(), maxBindings)
		counts := map[string]int{}
		for i := 410_000; i < 420_000; i++ { // came when there was no room
			id := ask(p, Request{Key: madeUp(i)})
			counts[id]++
			if is := ask(p, Request{Key: madeUp(i)}); is != id {
				t.Fatalf("%s moved from %s to %s", madeUp(i), id, is)
			}
		}
		near(t, "identities that are not remembered", counts, map[string]float64{"a": 1. / 3, "b": 1. / 3, "c": 1. / 3}, 0.03)
		for key, id := range at {
			if is := ask(p, Request{Key: key}); is != id {
				t.Fatalf("%s moved from %s to %s", key, id, is)
			}
		}

		// A member that goes moves its own, also of those.
		was := make([]string, 0, 10_000)
		for i := 410_000; i < 420_000; i++ {
			was = append(was, ask(p, Request{Key: madeUp(i)}))
		}
		p.SetClass("b", Down)
		for i, id := range was {
			if is := ask(p, Request{Key: madeUp(410_000 + i)}); id != "b" && is != id {
				t.Fatalf("%s moved from %s to %s", madeUp(410_000+i), id, is)
			}
		}
	})
}

// TestIdleIdentitiesAreForgotten checks that their memory is freed while others
// are in use.
func TestIdleIdentitiesAreForgotten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Ready)
		for _, key := range keys(100_000) {
			ask(p, Request{Key: key})
		}
		equal(t, "identities at first", p.bindings.len(), 100_000)
		stays := ask(p, Request{Key: "stays"})
		for range 12 {
			synctest.Sleep(time.Minute)
			equal(t, "the one that stays", ask(p, Request{Key: "stays"}), stays)
		}
		equal(t, "identities in the end", p.bindings.len(), 1)
	})
}

// TestCountsStayRightAsClientsComeAndGo compares the counts with a record of each client's last request.
func TestCountsStayRightAsClientsComeAndGo(t *testing.T) {
	withCrowd(t, 100_000, func(c *crowd) {
		random, used := rand.New(rand.NewPCG(1, 2)), map[string]time.Time{}
		for next := 0; next < len(c.keys); next += 1000 {
			id := string(rune('a' + random.IntN(3)))
			c.SetClass(id, Class(random.IntN(2))*Down)
			for i := range 2000 {
				key := c.keys[next+i/2]
				if i%2 == 1 { // an earlier client returns, in time or too late
					key = c.keys[max(0, next-random.IntN(10_000))]
				}
				if at := ask(c.Pool, Request{Key: key, Kind: Kind(random.IntN(5))}); at != "" {
					c.at[key], used[key] = at, time.Now()
				}
				if i%500 == 0 && c.Rebind(key, "a", "b") {
					c.at[key], used[key] = "b", time.Now()
				}
			}
			c.SetClass(string(rune('a'+random.IntN(3))), Ready)
			synctest.Sleep(time.Duration(random.IntN(120)) * time.Second)
			want := make([]int, 3)
			for key, at := range used {
				if time.Since(at) > bindingIdle {
					delete(used, key)
				} else {
					want[c.at[key][0]-'a']++
				}
			}
			equal(t, fmt.Sprint("clients after ", next), c.counts(), want)
		}
		synctest.Sleep(24 * time.Hour)
		equal(t, "clients in the end", c.counts(), []int{0, 0, 0})
		if left := len(c.bindings.clients) + len(c.bindings.byLastRequest); left > 0 || len(c.moves) == 0 {
			t.Errorf("%d counts are left after %d moves", left, len(c.moves))
		}
	})
}
