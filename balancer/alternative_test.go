package balancer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAlternativesAreReadyUntriedUnpausedAndOfTheSameVersion(t *testing.T) {
	for _, policy := range Policies() {
		p := newTestPool(policy, Ready, Ready, Ready, Suspect, Ready, Ready, Ready)
		p.SetVersion("a", Version{1, 33})
		p.SetVersion("e", Version{1, 34})
		p.Pause("f", time.Minute)
		firsts := map[string]bool{}
		for range 100 {
			got := p.Alternatives("a", Request{Key: "ann", Tried: []string{"g"}})
			firsts[got[0]] = true
			equal(t, "alternatives", slices.Sorted(slices.Values(got)), []string{"b", "c"})
		}
		equal(t, string(policy)+" always prefers the same one", len(firsts) == 1, policy == PolicySticky)
		equal(t, "alternatives of the newer member", len(p.Alternatives("e", Request{})), 0)
	}
}

func TestRebindMovesAKeyOnlyFromItsMember(t *testing.T) {
	p, ann := newTestPool(PolicySticky, Ready, Ready), Request{Key: "ann"}
	equal(t, "without a binding", p.Rebind("ann", "a", "b"), false)
	picked(t, p, Request{Key: "ann", Tried: []string{"b"}})
	equal(t, "to an unknown member", p.Rebind("ann", "a", "x"), false)
	equal(t, "from its member", p.Rebind("ann", "a", "b"), true)
	equal(t, "a second time", p.Rebind("ann", "a", "b"), false)
	equal(t, "the member", picked(t, p, ann), "b")
}

func TestSpareRetriesLeaveHalfOfTheBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready)
		equal(t, "there is one at first", p.HasSpareRetry(nil), true)
		spare, others := 0, 0
		for ; p.SpareRetry(nil); spare++ {
		}
		equal(t, "there is one then", p.HasSpareRetry(nil), false)
		for ; p.Retry(false, nil); others++ {
		}
		equal(t, "retries", []int{spare, others}, []int{15, 15})
	})
}
