package balancer

import (
	"fmt"
	"math"
	"testing"
	"testing/synctest"
	"time"
)

func keys(n int) []string {
	names := make([]string, n)
	for i := range names {
		names[i] = fmt.Sprintf("%016x", i)
	}
	return names
}

// hold picks for a request n times and leaves them all in flight. It returns
// the first.
func hold(t *testing.T, p *Pool[string], n int, r Request) Attempt[string] {
	t.Helper()
	first := mustPick(t, p, r)
	for range n - 1 {
		mustPick(t, p, r)
	}
	return first
}

// near fails if one of the counts, of all the members, is not share of total,
// give or take tolerance.
func near(t *testing.T, what string, counts map[string]int, share map[string]float64, tolerance float64) {
	t.Helper()
	total := 0
	for _, n := range counts {
		total += n
	}
	for id, want := range share {
		if got := float64(counts[id]) / float64(total); math.Abs(got-want) > tolerance {
			t.Errorf("%s: %s got %.3f of %d, want %.3f ± %.3f", what, id, got, total, want, tolerance)
		}
	}
}

func TestStickyStays(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	seen := map[string]bool{}
	for _, key := range keys(50) {
		first := picked(t, p, Request{Key: key, Kind: QuorumRead})
		seen[first] = true
		for _, kind := range []Kind{CachedRead, QuorumRead, Write, Watch} {
			for range 20 {
				equal(t, key, picked(t, p, Request{Key: key, Kind: kind}), first)
			}
		}
	}
	equal(t, "members in use", len(seen), 3)
}

func TestStickyEndsFiveMinutesAfterTheLastUse(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Ready)
		read := Request{Key: "k", Kind: CachedRead}
		first := hold(t, p, 10, read).ID() // so that it is nobody's second choice
		for range 5 {
			synctest.Sleep(5 * time.Minute)
			equal(t, "in time", picked(t, p, read), first)
		}
		synctest.Sleep(5*time.Minute + time.Second)
		retry := read
		retry.Tried = []string{first}
		picked(t, p, retry) // a retry binds nothing, and revives nothing
		second := picked(t, p, read)
		if second == first {
			t.Errorf("still at %s, which has ten requests in flight", first)
		}
		equal(t, "after that", picked(t, p, read), second)
	})
}

func TestStickyMovesWithTheBestClass(t *testing.T) {
	for _, test := range []struct {
		name        string
		leave, back func(p *Pool[string], id string)
	}{
		{"SUSPECT", func(p *Pool[string], id string) { p.SetClass(id, Suspect) }, func(p *Pool[string], id string) { p.SetClass(id, Ready) }},
		{"DOWN", func(p *Pool[string], id string) { p.SetClass(id, Down) }, func(p *Pool[string], id string) { p.SetClass(id, Ready) }},
		{"drained", func(p *Pool[string], id string) { p.Drain(id, true) }, func(p *Pool[string], id string) { p.Drain(id, false) }},
	} {
		t.Run(test.name, func(t *testing.T) {
			p := newTestPool(PolicySticky, Ready, Ready, Ready)
			read := Request{Key: "k", Kind: CachedRead}
			first := picked(t, p, read)
			test.leave(p, first)
			second := picked(t, p, read)
			if second == first {
				t.Fatalf("still at %s", first)
			}
			equal(t, "while it is away", picked(t, p, read), second)
			test.back(p, first)
			equal(t, "when it is back", picked(t, p, read), second)
		})
	}
}

// Keys do not move if all members are in the same class, even if that is not
// READY.
func TestStickyMovesWithTheOthers(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	for _, key := range keys(20) {
		first := picked(t, p, Request{Key: key})
		for _, id := range []string{"a", "b", "c"} {
			p.SetClass(id, Degraded)
		}
		equal(t, "all DEGRADED", picked(t, p, Request{Key: key}), first)
		for _, id := range []string{"a", "b", "c"} {
			p.SetClass(id, Ready)
		}
		equal(t, "all READY again", picked(t, p, Request{Key: key}), first)
	}
}

func TestAClientMovesWithARequestThatHasFailedAtItsMember(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	first := picked(t, p, Request{Key: "k"})
	for range 10 {
		if id := picked(t, p, Request{Key: "k", Tried: []string{first}, Own: true}); id == first {
			t.Fatalf("%s was tried", id)
		}
	}
	equal(t, "after requests of kuberelay's own", picked(t, p, Request{Key: "k"}), first)
	second := picked(t, p, Request{Key: "k", Tried: []string{first}})
	if second == first {
		t.Fatalf("%s was tried", first)
	}
	for range 10 {
		equal(t, "another retry", picked(t, p, Request{Key: "k", Tried: []string{first}}), second)
		equal(t, "the next request", picked(t, p, Request{Key: "k"}), second)
	}
}

func TestKeysSpread(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	counts := map[string]int{}
	for _, key := range keys(3000) {
		counts[picked(t, p, Request{Key: key})]++
	}
	near(t, "idle members", counts, map[string]float64{"a": 1. / 3, "b": 1. / 3, "c": 1. / 3}, 0.05)
}

func TestNewKeysAvoidACongestedMember(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	congested := hold(t, p, congestionMargin+1, Request{Key: "heavy", Kind: CachedRead})
	for _, key := range keys(30) {
		picked(t, p, Request{Key: key})
	}
	equal(t, "clients of the congested member", status(t, p, congested.ID()).Clients, 1)
	congested.Done()
	equal(t, "the next client's member", picked(t, p, Request{Key: "next"}), congested.ID())
}

// The number of a server's streams depends on how long it has been up. If keys
// were bound by it, a server that recovers would get all of them.
func TestStreamsDoNotBindKeys(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	hold(t, p, 100, Request{Key: "watcher", Kind: Watch, Tried: []string{"a", "b"}})
	hold(t, p, 100, Request{Key: "watcher", Kind: Watch, Tried: []string{"b", "c"}})
	counts := map[string]int{}
	for _, key := range keys(3000) {
		counts[mustPick(t, p, Request{Key: key, Kind: Watch}).ID()]++
	}
	near(t, "watches of new keys", counts, map[string]float64{"a": 1. / 3, "b": 1. / 3, "c": 1. / 3}, 0.05)
}

func TestNoThunderingHerdWhenAMemberFails(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready, Ready)
	before := map[string]string{}
	for _, key := range keys(4000) {
		before[key] = picked(t, p, Request{Key: key})
	}
	p.SetClass("b", Down)
	moved := map[string]int{}
	for key, was := range before {
		is := picked(t, p, Request{Key: key})
		switch {
		case was == "b":
			moved[is]++
		case is != was:
			t.Fatalf("a key moved from %s to %s", was, is)
		}
	}
	near(t, "keys of the lost member", moved, map[string]float64{"a": 1. / 3, "b": 0, "c": 1. / 3, "d": 1. / 3}, 0.08)

	// And none when it comes back: what is bound stays at first.
	p.SetClass("b", Ready)
	for key := range before {
		if id := picked(t, p, Request{Key: key}); id == "b" {
			t.Fatalf("a key moved back")
		}
	}
}

// Every laptop uses the same name for its one identity: they must not all
// choose the same API server.
func TestPoolsDiffer(t *testing.T) {
	counts := map[string]int{}
	for range 600 {
		p := NewPool[string](DefaultConfig(), Options{})
		p.Set(testMembers(Ready, Ready, Ready))
		counts[picked(t, p, Request{Key: "proxy"})]++
	}
	near(t, "pools", counts, map[string]float64{"a": 1. / 3, "b": 1. / 3, "c": 1. / 3}, 0.13)
}

func TestItsOwnLoadNeverRebindsAClient(t *testing.T) {
	p := newTestPool(PolicySticky, Ready, Ready, Ready)
	bound := picked(t, p, Request{Key: "k"})
	for _, kind := range []Kind{CachedRead, QuorumRead, Write, Watch, Upgrade} {
		hold(t, p, 100, Request{Key: "k", Kind: kind})
	}
	equal(t, "the client's member", status(t, p, bound), MemberStatus{ID: bound, InFlight: 300, Streams: 200, Clients: 1, Weight: 1})
}

// TestAClientsStreamsSpreadWhenTheirUpstreamIsLost: the next one must not get them all.
func TestAClientsStreamsSpreadWhenTheirUpstreamIsLost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready, Ready)
		lost := mustPick(t, p, Request{Key: "k", Kind: Watch}).ID()
		streams := make(map[string]int)
		for range 200 {
			streams[mustPick(t, p, Request{Key: "k", Kind: Watch, Tried: []string{lost}, Own: true}).ID()]++
		}
		for id, n := range streams {
			if n != 100 {
				t.Errorf("%s gets %d of 200 streams, want half", id, n)
			}
		}
	})
}
