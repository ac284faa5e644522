package balancer

import (
	"sync"
	"testing"
)

func TestForceUsesAnIneligibleUpstream(t *testing.T) {
	p := NewPool[string](DefaultConfig(), Options{})
	defer p.Set(nil)
	p.Set([]Member[string]{{ID: "down", Value: "member", Class: Down}})
	if _, ok := p.Pick(Request{}); ok {
		t.Fatal("a member that is down was chosen")
	}
	member, other := p.Force("down", "ignored", Write), p.Force("other", "outsider", Write)
	if got := p.Status(); member.Value() != "member" || other.Value() != "outsider" || len(got) != 1 || got[0].InFlight != 1 {
		t.Errorf("attempts at %s and %s, and the status %+v", member.Value(), other.Value(), got)
	}
	for _, a := range []Attempt[string]{member, other} {
		a.Report(Success)
		a.Done()
	}
}

func TestConcurrentAttemptsOutsideThePoolLeaveNothingInIt(t *testing.T) {
	p := NewPool[string](DefaultConfig(), Options{})
	var attempts sync.WaitGroup
	for range 8 {
		attempts.Go(func() { p.Force("other", "outsider", Write).Done() })
	}
	attempts.Wait()
	equal(t, "counts", len(p.counts), 0)
}
