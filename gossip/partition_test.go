package gossip

import (
	"net/netip"
	"testing"
	"time"
)

// The times are a tenth of those on a network: after five seconds, memberlist has
// forgotten the nodes on the other side.
func TestPartitionHealsByItself(t *testing.T) {
	simulate(t, func(t *testing.T) {
		first := start(t)
		nodes := []*node{first}
		for range 3 {
			nodes = append(nodes, start(t, peersOf(first)))
		}
		within(t, 10*time.Second, "the mesh", func() bool { return whole(nodes) })

		// The first one has no seeds, and is the only seed of the others: it is
		// found again, and finds the others again.
		lan.cut("all", nodes[:2], nodes[2:])
		within(t, 10*time.Second, "both sides to notice", func() bool {
			return whole(nodes[:2]) && whole(nodes[2:])
		})
		nodes[0].see(upstreamA, StateDown)
		nodes[3].see(upstreamA, StateReady)
		if _, err := nodes[2].Decide(Decision{Kind: Drain, Target: upstreamB, On: true}); err != nil {
			t.Fatal(err)
		}
		pass(5 * time.Second)
		if got := len(nodes[0].observed(upstreamA)); got != 1 {
			t.Errorf("%d observations came through the partition", got)
		}

		lan.cut("", nodes[:2], nodes[2:])
		healed := time.Now()
		within(t, 2*time.Second, "the mesh again", func() bool { return whole(nodes) })
		t.Logf("whole %v after the end of the partition, with a tenth of the times", time.Since(healed))
		for _, n := range nodes {
			within(t, 2*time.Second, "one state", func() bool {
				return len(n.observed(upstreamA)) == 2 && len(n.holding()) == 1
			})
		}
		if nodes[0].metric("joins_total", "ok")+nodes[2].metric("joins_total", "ok")+nodes[3].metric("joins_total", "ok") == 0 {
			t.Error("no join is counted")
		}
	})
}

func TestTheLaterRevocationWinsAfterAPartition(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		var last Decision
		revoke := func(n *node, on bool) {
			var err error
			if last, err = n.Decide(Decision{Kind: Revoke, Target: ClientID("alice"), On: on, Counter: last.Counter}); err != nil {
				t.Fatal(err)
			}
			pass(time.Second)
		}
		lan.cut("all", nodes[:1], nodes[1:])
		revoke(nodes[0], true)
		revoke(nodes[0], false)
		revoke(nodes[1], true) // this side has decided less often
		lan.cut("", nodes[:1], nodes[1:])
		within(t, 10*time.Second, "the revocation on both sides", func() bool {
			return len(nodes[0].holding()) == 1 && len(nodes[1].holding()) == 1
		})
	})
}

// A lift can be sent long after it was decided, and by a node whose clock is ahead.
func TestALiftEndsNoNewerRevocationThanItKnewOf(t *testing.T) {
	for name, ahead := range map[string]time.Duration{"clocks agree": 0, "a clock was ahead": time.Hour} {
		t.Run(name, func(t *testing.T) {
			simulate(t, func(t *testing.T) {
				nodes := startMesh(t, 2)
				lan.cut("all", nodes[:1], nodes[1:])
				first := Decision{Kind: Revoke, Target: ClientID("alice"), On: true, By: "third", Counter: uint64(time.Now().Add(ahead).UnixMilli())}
				for i, on := range []bool{true, false} {
					pass(time.Second)
					if err := nodes[i].Import([]Decision{first}); err != nil {
						t.Fatal(err)
					}
					if _, err := nodes[i].Decide(Decision{Kind: Revoke, Target: first.Target, On: on, Counter: first.Counter}); err != nil {
						t.Fatal(err)
					}
				}
				lan.cut("", nodes[:1], nodes[1:])
				within(t, time.Minute, "the revocation on both sides", func() bool {
					return len(nodes[0].holding()) == 1 && len(nodes[1].holding()) == 1
				})
			})
		})
	}
}

func TestNodeWithoutSeedsIsFoundByItsPeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		forgets := func(_ *Config, o *Options) { o.Profile.ForgetAfter = time.Second }
		lonely := start(t, forgets) // It has no seeds.
		other := start(t, forgets, peersOf(lonely))
		pair := []*node{lonely, other}
		within(t, 5*time.Second, "the mesh", func() bool { return whole(pair) })
		lan.cut("all", pair[:1], pair[1:])
		within(t, 10*time.Second, "the one without seeds to forget the other", func() bool { return len(lonely.Snapshot().Peers) == 0 })
		lan.cut("", pair[:1], pair[1:])
		within(t, 3*time.Second, "the one with the seed to come back", func() bool { return whole(pair) })
	})
}

func TestLastOfThreeNodesStillWorks(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		for _, n := range nodes[:2] {
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		within(t, 10*time.Second, "their failure", func() bool { return nodes[2].totals().alive == 0 })
		nodes[2].see(upstreamA, StateReady)
		if _, err := nodes[2].Decide(Decision{Kind: Drain, Target: upstreamA, On: true}); err != nil {
			t.Error(err)
		}
		if n := nodes[2]; len(n.Snapshot().Observations) != 1 || len(n.holding()) != 1 || n.outbox.len() != 0 {
			t.Errorf("snapshot %+v, decisions %v, %d messages queued", n.Snapshot(), n.holding(), n.outbox.len())
		}
	})
}

// The peer listens on every address and advertises one; another is configured.
func TestPeerIsFoundAtItsSecondAddress(t *testing.T) {
	simulate(t, func(t *testing.T) {
		peer := start(t)
		second := netip.AddrPortFrom(newIP(), 7946)
		lan.alias(second, peer)
		n := start(t, func(c *Config, _ *Options) { c.Peers = []string{second.String()} })
		within(t, 3*time.Second, "the peer", func() bool { return n.totals().alive == 1 })
		if got := n.peer(peer.name).Address; got != peer.Addr().String() {
			t.Errorf("the peer is at %s, not where it advertises to be", got)
		}
		pass(4 * n.options.Profile.RejoinInterval)
		before := n.metric("joins_total", "")
		pass(6 * n.options.Profile.RejoinInterval)
		if more := n.metric("joins_total", "") - before; more > 0 {
			t.Errorf("%v joins in six intervals, although the peer is alive", more)
		}
	})
}
