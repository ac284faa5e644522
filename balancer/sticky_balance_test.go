package balancer

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// crowd is a sticky pool of three members, and clients that each send a request every second.
type crowd struct {
	*Pool[string]
	t     *testing.T
	keys  []string
	at    map[string]string // where each client's latest request went
	moves []string          // the targets of the moves that evened out the load
}

func withCrowd(t *testing.T, clients int, test func(c *crowd)) {
	synctest.Test(t, func(t *testing.T) {
		c := &crowd{Pool: newTestPool(PolicySticky, Ready, Ready, Ready), t: t, keys: keys(clients), at: map[string]string{}}
		c.options.OnRebalance = func(_, _, to string) { c.moves = append(c.moves, to) }
		defer c.Set(nil)
		test(c)
	})
}

func (c *crowd) send(d time.Duration, r Request) {
	for range d / time.Second {
		synctest.Sleep(time.Second)
		for _, r.Key = range c.keys {
			c.at[r.Key] = ask(c.Pool, r)
		}
	}
}

func (c *crowd) read(d time.Duration) { c.send(d, Request{Kind: QuorumRead}) }

// gather puts all clients on a, and leaves the others ready for moves.
func (c *crowd) gather() {
	c.SetClass("b", Suspect)
	c.SetClass("c", Suspect)
	c.read(time.Second)
	c.SetClass("b", Ready)
	c.SetClass("c", Ready)
	synctest.Sleep(readyBeforeMoves)
}

func (c *crowd) counts() (counts []int) {
	for _, m := range c.Status() {
		counts = append(counts, m.Clients)
	}
	return counts
}

func (c *crowd) wantEven() {
	c.t.Helper()
	if n := c.counts(); slices.Max(n)-slices.Min(n) > 2 {
		c.t.Errorf("the members have %v clients", n)
	}
}

func TestThreeClientsGetThreeMembers(t *testing.T) {
	for range 100 {
		p := newTestPool(PolicySticky, Ready, Ready, Ready)
		var all sync.WaitGroup
		for _, key := range keys(3) {
			for range 4 { // a client's first requests race too
				all.Go(func() { ask(p, Request{Key: key}) })
			}
		}
		all.Wait()
		equal(t, "clients", (&crowd{Pool: p}).counts(), []int{1, 1, 1})
	}
}

func TestNewClientsFollowSlowStart(t *testing.T) {
	withCrowd(t, 255, func(c *crowd) {
		c.SetClass("a", Down)
		c.SetClass("a", Ready)
		synctest.Sleep(14 * time.Second)
		c.read(time.Second)
		equal(t, "clients at a weight of 0.55", c.counts(), []int{55, 100, 100})
	})
}

func TestClientsEvenOut(t *testing.T) {
	for name, steps := range map[string][2]func(p *Pool[string]){
		"a restart":       {func(p *Pool[string]) { p.SetClass("c", Down) }, func(p *Pool[string]) { p.SetClass("c", Ready) }},
		"a stall":         {func(p *Pool[string]) { p.SetClass("c", Suspect) }, func(p *Pool[string]) { p.SetClass("c", Ready) }},
		"a drain":         {func(p *Pool[string]) { p.Drain("c", true) }, func(p *Pool[string]) { p.Drain("c", false) }},
		"an open breaker": {func(p *Pool[string]) { p.OpenBreaker("c", "") }, func(p *Pool[string]) { p.HalfOpenResult("c", true) }},
		"a new server": {
			func(p *Pool[string]) { p.Set(testMembers(Ready, Ready)) }, func(p *Pool[string]) { p.Set(testMembers(Ready, Ready, Ready)) },
		},
	} {
		t.Run(name, func(t *testing.T) {
			withCrowd(t, 30, func(c *crowd) {
				c.read(time.Minute)
				steps[0](c.Pool)
				c.read(10 * time.Second)
				steps[1](c.Pool)
				c.read(29 * time.Second)
				equal(t, "clients before the member has been ready for 30 s", c.counts(), []int{15, 15, 0})
				c.read(time.Second)
				c.wantEven()
				equal(t, "moves", c.moves, slices.Repeat([]string{"c"}, 9))
			})
		})
	}
}

func TestClientsAreEvenAMinuteAfterARollingRestart(t *testing.T) {
	for pause := 5 * time.Second; pause <= 90*time.Second; pause += 5 * time.Second {
		withCrowd(t, 30, func(c *crowd) {
			for _, id := range []string{"a", "b", "c"} {
				c.read(pause)
				c.SetClass(id, Down)
				c.read(10 * time.Second)
				c.SetClass(id, Ready)
			}
			if c.read(time.Minute); slices.Min(c.counts()) < 8 || slices.Max(c.counts()) > 12 {
				t.Errorf("with pauses of %v, the members have %v clients", pause, c.counts())
			}
		})
	}
}

func TestHowUnevenTheLoadMayBe(t *testing.T) {
	for _, test := range []struct{ here, there, moves int }{{1, 0, 0}, {2, 0, 0}, {3, 0, 1}, {12, 10, 0}, {13, 10, 1}, {50, 40, 0}, {51, 40, 1}} {
		withCrowd(t, test.here+test.there, func(c *crowd) {
			c.Set(testMembers(Ready, Ready))
			for i, key := range c.keys {
				ask(c.Pool, Request{Key: key, Tried: []string{map[bool]string{true: "b", false: "a"}[i < test.here]}})
			}
			c.read(5 * time.Minute)
			equal(t, fmt.Sprint("moves at ", test.here, " to ", test.there), len(c.moves), test.moves)
		})
	}
}

func TestNobodyMovesInASteadyDay(t *testing.T) {
	withCrowd(t, 31, func(c *crowd) {
		random := rand.New(rand.NewPCG(1, 2))
		for range 24 * 60 * 2 {
			for _, key := range c.keys {
				if at := ask(c.Pool, Request{Key: key, Kind: Kind(random.IntN(5))}); c.at[key] == "" {
					c.at[key] = at
				} else if at != c.at[key] {
					t.Fatalf("%s has moved", key)
				}
			}
			synctest.Sleep(time.Duration(random.IntN(60_000)) * time.Millisecond)
		}
		c.wantEven()
	})
}

func TestOnlyAClientsFirstAttemptAtAReadMovesIt(t *testing.T) {
	for name, r := range map[string]Request{
		"a write": {Kind: Write}, "an exec": {Kind: Upgrade}, "a retry": {Tried: []string{"c"}}, "a held request": {Held: true},
		"a resumed stream": {Kind: Watch, Own: true}, "an access review": {Auxiliary: true},
	} {
		withCrowd(t, 30, func(c *crowd) {
			c.gather()
			c.send(2*time.Minute, r)
			equal(t, "clients after "+name, c.counts(), []int{30, 0, 0})
			c.send(32*time.Second, Request{Kind: Watch})
			c.wantEven()
		})
	}
}

func TestAClientStaysUntil30sAfterItsWrite(t *testing.T) {
	for name, write := range map[string]func(p *Pool[string], r Request) (Attempt[string], bool){
		"balanced": (*Pool[string]).Pick,
		"steered":  func(p *Pool[string], r Request) (Attempt[string], bool) { return p.PickMember("b", r) },
	} {
		withCrowd(t, 30, func(c *crowd) {
			c.gather()
			var writes []Attempt[string]
			for _, key := range c.keys {
				a, _ := write(c.Pool, Request{Key: key, Kind: Write})
				writes = append(writes, a)
			}
			c.read(10 * time.Minute)
			for _, a := range writes {
				a.Done()
			}
			c.read(30 * time.Second)
			equal(t, "clients after a "+name+" write", c.counts(), []int{30, 0, 0})
			c.read(time.Second)
			c.wantEven()
			equal(t, "writes in flight", len(c.bindings.writes), 0)
		})
	}
}

func TestAnOpenExecSessionKeepsItsClientFor30s(t *testing.T) {
	withCrowd(t, 30, func(c *crowd) {
		c.gather()
		for _, key := range c.keys {
			mustPick(t, c.Pool, Request{Key: key, Kind: Upgrade})
		}
		c.read(30 * time.Second)
		equal(t, "moves", len(c.moves), 0)
		c.read(time.Second)
		c.wantEven()
		equal(t, "streams that have stayed", status(t, c.Pool, "a").Streams, int64(30))
	})
}

func TestAClientMovesAtMostOnceAMinute(t *testing.T) {
	withCrowd(t, 30, func(c *crowd) {
		c.gather()
		c.Drain("c", true)
		c.read(time.Second)
		c.Drain("c", false)
		equal(t, "clients after the first moves", c.counts(), []int{16, 14, 0})
		c.read(time.Minute)
		equal(t, "clients of b within a minute", c.counts()[1], 14)
		c.read(time.Second)
		c.wantEven()
	})
}

func TestNobodyMovesToAMemberThatIsNotWell(t *testing.T) {
	for name, every20s := range map[string]func(c *crowd){
		"it flaps":             func(c *crowd) { c.SetClass("c", Suspect); c.SetClass("c", Ready) },
		"its breaker flaps":    func(c *crowd) { c.HalfOpenResult("c", true); c.OpenBreaker("c", "") },
		"it is congested":      func(c *crowd) { c.Force("c", "", CachedRead); c.Force("c", "", Write) },
		"it has a new version": func(c *crowd) { c.SetVersion("a", Version{1, 33}); c.SetVersion("c", Version{1, 34}) },
	} {
		withCrowd(t, 30, func(c *crowd) {
			c.gather()
			every20s(c)
			every20s(c)
			for range 60 {
				every20s(c)
				c.read(20 * time.Second)
			}
			equal(t, "clients when "+name, c.counts(), []int{16, 14, 0})
		})
	}
}

func TestNobodyMovesToAMemberThatHasFailedAClient(t *testing.T) {
	withCrowd(t, 30, func(c *crowd) {
		c.read(time.Minute)
		for key, at := range c.at {
			if at == "c" && !c.Rebind(key, "c", "a") {
				t.Fatalf("%s has not moved", key)
			}
		}
		c.read(10*time.Minute - time.Second)
		equal(t, "clients for 10 minutes", c.counts(), []int{16, 14, 0})
		c.read(time.Second)
		c.wantEven()
	})
}

func TestOneClientsErrorsDoNotGatherTheOthers(t *testing.T) {
	withCrowd(t, 3000, func(c *crowd) {
		ask(c.Pool, Request{Key: "unlucky", Tried: []string{"b", "c"}})
		if !c.Rebind("unlucky", "a", "b") || !c.Rebind("unlucky", "b", "c") {
			t.Fatal("the client has not moved")
		}
		c.read(2 * time.Second)
		n := c.counts()
		near(t, "new clients", map[string]int{"a": n[0], "b": n[1], "c": n[2]}, map[string]float64{"a": 1. / 3, "b": 1. / 3, "c": 1. / 3}, 0.06)
	})
}

func TestClientsOfAPreferredMemberStay(t *testing.T) {
	withCrowd(t, 30, func(c *crowd) {
		members := testMembers(Ready, Ready, Ready)
		members[1].Preferred = true
		c.Set(members)
		c.read(2 * time.Minute)
		equal(t, "clients", c.counts(), []int{0, 30, 0})
		c.SetClass("b", Suspect)
		c.read(time.Second)
		c.SetClass("b", Ready)
		c.read(2 * time.Minute)
		equal(t, "clients after a failover", c.counts(), []int{15, 0, 15})
	})
}

func TestOwnRequestsAndConnectionsAreNoClients(t *testing.T) {
	for _, r := range []Request{{Own: true}, {Auxiliary: true}, {Kind: Upgrade, Passthrough: true}} {
		withCrowd(t, 30, func(c *crowd) {
			c.send(2*time.Second, r)
			equal(t, fmt.Sprintf("clients after %+v", r), c.counts(), []int{0, 0, 0})
		})
	}
}

func TestAClientCountsForFiveMinutes(t *testing.T) {
	withCrowd(t, 3, func(c *crowd) {
		c.read(time.Second)
		c.send(5*time.Minute, Request{Own: true}) // as an idle proxy does
		equal(t, "clients in time", c.counts(), []int{1, 1, 1})
		synctest.Sleep(time.Second)
		equal(t, "clients after that", c.counts(), []int{0, 0, 0})
	})
}

func TestOwnRequestsKeepNoClientFromMoving(t *testing.T) {
	withCrowd(t, 30, func(c *crowd) {
		c.gather()
		for _, key := range c.keys {
			ask(c.Pool, Request{Key: key, Auxiliary: true})
			ask(c.Pool, Request{Key: key})
		}
		c.wantEven()
	})
}

func TestShortLivedClientsDoNotGatherTheOthers(t *testing.T) {
	withCrowd(t, 30, func(c *crowd) {
		c.Drain("c", true)
		for second := range 1200 {
			ask(c.Pool, Request{Key: fmt.Sprint("job ", second)})
			if c.read(time.Second); second == 600 {
				c.Drain("c", false)
			}
		}
		readers := map[string]int{}
		for _, at := range c.at {
			readers[at]++
		}
		near(t, "lasting clients", readers, map[string]float64{"a": 1. / 3, "b": 1. / 3, "c": 1. / 3}, 0.07)
	})
}

func TestAnIdleMemberThatIsNotWellMakesNoOtherCongested(t *testing.T) {
	for name, fault := range map[string]func(c *crowd){
		"slow start": func(c *crowd) { c.SetClass("c", Down); c.SetClass("c", Ready) },
		"errors":     func(c *crowd) { ask(c.Pool, Request{Key: "k", Tried: []string{"a", "b"}}); c.Rebind("k", "c", "a") },
	} {
		withCrowd(t, 300, func(c *crowd) {
			fault(c)
			for range 20 {
				c.Force("a", "", CachedRead)
				c.Force("b", "", CachedRead)
			}
			if c.read(time.Second); c.counts()[2] > 150 {
				t.Errorf("with %s at c, the members have %v clients", name, c.counts())
			}
		})
	}
}
