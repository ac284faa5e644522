package gossip

import (
	"testing"
	"time"
)

// Nodes that heard of it on different days, because they restarted, do not hand it to
// each other forever.
func TestWithdrawnDecisionIsForgottenByAllNodes(t *testing.T) {
	const day = 24 * time.Hour
	const kept = 400 * day
	decided := time.Now().Add(day - kept)
	old := Decision{Kind: Drain, Target: upstreamA, By: "b", Counter: 7, At: decided}
	a, b := unstarted(t), unstarted(t)
	for _, n := range []*node{a, b} {
		if err := n.Import([]Decision{old}); err != nil {
			t.Fatal(err)
		}
		if got := n.Export(); len(got) != 1 {
			t.Fatalf("after 399 days it knows %v", got)
		}
	}
	a.known.expire(decided.Add(kept-time.Second), a.options.Profile)
	if got := a.Export(); len(got) != 1 {
		t.Fatalf("a second before the time is over it knows %v", got)
	}
	a.known.expire(decided.Add(kept), a.options.Profile)
	if got := a.Export(); len(got) != 0 {
		t.Fatalf("after 400 days it knows %v, which came here a moment ago", got)
	}

	// From a peer, and from a file, after that time.
	old.At = time.Now().Add(-kept)
	a.take(encodeDecision(old))
	if got := a.Export(); len(got) != 0 || a.metric("ignored_total", ignoredExpired) != 1 {
		t.Errorf("a peer has brought back %v", got)
	}
	if err := a.Import([]Decision{old}); err != nil || len(a.Export()) != 0 {
		t.Errorf("a file has brought back %v, %v", a.Export(), err)
	}

	// Somebody may still know it: what is decided now must outrank it.
	i, err := a.Decide(Decision{Kind: Drain, Target: upstreamA, On: true})
	if err != nil || i.Counter <= old.Counter {
		t.Errorf("the next decision has counter %d, %v, want one above %d", i.Counter, err, old.Counter)
	}
}
