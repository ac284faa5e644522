package balancer

import (
	"slices"
	"strings"
	"testing"
)

// versioned is a pool of Ready members, whose names begin with their minor versions.
func versioned(t *testing.T, policy Policy, ids ...string) *Pool[string] {
	t.Helper()
	c := DefaultConfig()
	c.Policy, c.SlowStart = policy, 0
	p := NewPool[string](c, Options{})
	t.Cleanup(func() { p.Set(nil) })
	var members []Member[string]
	for _, id := range ids {
		members = append(members, Member[string]{ID: id, Value: id})
	}
	p.Set(members)
	for _, id := range ids {
		if id[0] != '?' {
			p.SetVersion(id, Version{1, uint(id[0] - '0')})
		}
	}
	return p
}

// reached lists the members that get any of many requests, all in flight at once.
func reached(p *Pool[string], tried ...string) string {
	var ids []string
	for i := range 400 {
		if a, ok := p.Pick(Request{Key: strings.Repeat("k", i%50), Kind: Kind(i % 5), Tried: tried}); ok {
			defer a.Done()
			ids = append(ids, a.ID())
		}
	}
	slices.Sort(ids)
	return strings.Join(slices.Compact(ids), " ")
}

func TestRequestsStayWithOneVersion(t *testing.T) {
	for _, policy := range Policies() {
		t.Run(string(policy), func(t *testing.T) {
			p := versioned(t, policy, "3a", "3b", "4a", "5a", "2a")
			want := func(when, ids, version string, tried ...string) {
				t.Helper()
				if got := reached(p, tried...); got != ids || p.Version().String() != version {
					t.Fatalf("%s: requests reach %q and the version is %s, want %q and %s", when, got, p.Version(), ids, version)
				}
			}
			want("under load", "3a 3b", "1.3")
			want("a retry takes an equal member", "3b", "1.3", "3a")
			p.SetClass("3a", Down)
			want("and so does a failover", "3b", "1.3")
			p.SetClass("3b", Down)
			want("else the next newer one", "4a", "1.4")
			p.SetClass("3a", Ready)
			want("nobody goes back", "4a", "1.4")
			p.SetClass("5a", Down)
			want("not for a retry", "", "1.4", "4a")
			p.SetClass("4a", Suspect)
			want("nor for a doubt", "4a", "1.4")
			if !p.OnlyOlderBeside("4a") || p.OnlyOlderBeside("3a") || p.OnlyOlderBeside("unknown") {
				t.Error("only a request that leaves 4a goes to an older member")
			}
			want("but for both", "3a", "1.4", "4a")
			p.SetClass("4a", Down)
			want("the newest of the older ones is the last resort", "3a", "1.4")
			p.SetClass("4a", Ready)
			want("until the version is back", "4a", "1.4")
			for range DefaultConfig().Breaker.ConsecutiveFailures {
				a, _ := p.Pick(Request{})
				a.Report(Failure)
				a.Done()
			}
			if state, _ := p.Breaker("4a"); state != BreakerOpen {
				t.Fatalf("the breaker is %v", state)
			}
			want("an open breaker is no reason", "4a", "1.4")
			p.Drain("4a", true)
			want("a drain is obeyed", "3a", "1.4")
		})
	}
}

func TestThePoolsVersion(t *testing.T) {
	p := versioned(t, PolicyRandom, "3a", "4a", "4b", "?")
	p.RaiseVersion(Version{1, 4})
	p.RaiseVersion(Version{1, 3})
	if got := reached(p); got != "4a 4b ?" {
		t.Errorf("requests reach %q, want the raised version and the unknown one", got)
	}
	for _, step := range [][2]string{{"4a", "1.4"}, {"4b", "1.3"}} {
		if p.SetVersion(step[0], Version{1, 3}); p.Version().String() != step[1] {
			t.Errorf("after the rollback of %s the version is %s, want %s", step[0], p.Version(), step[1])
		}
	}
	if p.Set([]Member[string]{{ID: "another"}}); p.Version().String() != "" {
		t.Errorf("other members have inherited the version %s", p.Version())
	}
}

func TestHedgesAndSharedWatchesStayAmongEqualMembers(t *testing.T) {
	p := versioned(t, PolicySticky, "3a", "3b", "4a")
	p.budget.count(0, nil) // earns a hedge
	p.budget.count(0, nil)
	if a, ok := p.Hedge(Request{Tried: []string{"3a"}}, 1); !ok || a.ID() != "3b" {
		t.Errorf("a read at 3a is not hedged at 3b")
	}
	if _, ok := p.PickMember("4a", Request{}); ok {
		t.Error("a watch may follow another one to 4a")
	}
	p.SetClass("3b", Down)
	if a, ok := p.Hedge(Request{Tried: []string{"3a"}}, 1); ok {
		t.Errorf("a read at 3a is hedged at %s", a.ID())
	}
	first, _ := p.Pick(Request{})
	if p.Again(first, QuorumRead).ID() != "3a" || p.Status()[0].InFlight != 2 {
		t.Errorf("another attempt at 3a is not counted there: %+v", p.Status())
	}
}
