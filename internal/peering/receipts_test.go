package peering

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

func TestPeersConfirmADrain(t *testing.T) {
	n := newNetwork(t)
	a, b := n.host("a"), n.host("b")
	for _, h := range []*host{a, b} {
		h.await("the other", func() bool {
			return h.joined.Load() && slices.ContainsFunc(h.Status().Peers, func(p admin.PeerStatus) bool { return !p.Self })
		})
	}
	key := a.cluster.Keys()[server]
	a.decide(func() error { return a.store.Drain("a", server, true, key) })
	var got *admin.Hosts
	a.await("the receipt", func() bool {
		got = a.Hosts(t.Context(), gossip.Drain, key, decision.Effect{Open: 1})
		return len(got.Silent) == 0
	})
	want := &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Open: 1}, {Host: "b", Ended: 2, Used: true}}}
	if diff := cmp.Diff(want, got); diff != "" || !b.store.IsDrained("b", server) {
		t.Errorf("drained on b: %v; (-want +got):\n%s", b.store.IsDrained("b", server), diff)
	}
	if got := new(Mesh).Hosts(t.Context(), gossip.Drain, key, decision.Effect{}); got != nil {
		t.Errorf("without gossip: %+v", got)
	}
}

func TestAReceiptSaysWhyADecisionHasNoEffect(t *testing.T) {
	h, now := newNetwork(t).host("a"), time.Now()
	for name, c := range map[string]struct {
		decision gossip.Decision
		want     gossip.Receipt
	}{
		"a revocation that is over by this clock": {gossip.Decision{Kind: gossip.Revoke, On: true, Until: now.Add(-time.Minute)}, gossip.Receipt{Mistimed: true}},
		"a grant from the future":                 {gossip.Decision{Kind: gossip.Grant, On: true, At: now.Add(10 * time.Minute)}, gossip.Receipt{Mistimed: true}},
		"a grant that is not configured":          {gossip.Decision{Kind: gossip.Grant, On: true, Request: "other"}, gossip.Receipt{Unknown: true}},
		"a grant in effect":                       {gossip.Decision{Kind: gossip.Grant, On: true, Request: "known"}, gossip.Receipt{}},
		"a denial":                                {gossip.Decision{Kind: gossip.Grant}, gossip.Receipt{}},
	} {
		if got := h.receipt(c.decision, now); got != c.want {
			t.Errorf("%s: %+v, want %+v", name, got, c.want)
		}
	}
}
