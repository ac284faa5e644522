package peering

import "testing"

func TestOnlyAPeerThatStaysCountsAsReady(t *testing.T) {
	n := newNetwork(t)
	a, b := n.host("a"), n.host("b")
	a.SetReady([]string{"prod"})
	b.await("a is ready", func() bool { return b.HasReadyPeer("prod") })
	if a.HasReadyPeer("prod") || b.HasReadyPeer("lab") {
		t.Error("a host's own readiness counts, or that for another cluster")
	}
	a.gossip.AnnounceLeave()
	b.await("a is leaving", func() bool { return !b.HasReadyPeer("prod") })
}
