package gossip

import (
	"context"
	"encoding/json"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/memberlist"
)

func realTiming(_ *Config, o *Options) { o.Profile = LAN() }

// advertising starts a node with a service, and waits until the other nodes know that.
func advertising(t *testing.T, name string, others ...*node) *node {
	t.Helper()
	n := start(t, named(name), peersOf(others...), realTiming)
	if err := n.Advertise(map[string]string{"people": "https://" + name}); err != nil {
		t.Fatal(err)
	}
	for _, other := range others {
		within(t, time.Minute, name+"'s service", func() bool { return len(other.peer(name).Services) == 1 })
	}
	return n
}

// silentAfter revokes a client, and returns who is named as not having confirmed that.
func (n *node) silentAfter() []string {
	n.t.Helper()
	i, err := n.Decide(Decision{Kind: Revoke, Target: ClientID("alice"), On: true})
	if err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
	defer cancel()
	_, silent := n.Receipts(ctx, Revoke, i.Target)
	return silent
}

func TestAHostThatIsAwayIsExpectedUntilItIsRemoved(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := advertising(t, "a")
		b := advertising(t, "b", a)
		if err := b.Leave(t.Context()); err != nil || b.Stop() != nil {
			t.Fatal(err)
		}
		pass(11 * time.Minute)
		if p, silent := a.peer("b"), a.silentAfter(); p.State != PeerLeft || p.Services["people"] != "https://b" || !slices.Equal(silent, []string{"b"}) {
			t.Errorf("b is %+v; silent are %q", p, silent)
		}

		saved, _ := json.Marshal(a.KnownPeers())
		var known []KnownPeer
		if err := json.Unmarshal(saved, &known); err != nil || !slices.EqualFunc(known, a.KnownPeers(), KnownPeer.Equal) {
			t.Fatalf("%s: %v", saved, err)
		}
		restarted := unstarted(t, peersOf(b), realTiming)
		restarted.Remember(append(known, KnownPeer{Name: "damaged"}, KnownPeer{Name: "ancient", Address: "127.0.0.9:1", Services: known[0].Services, Gone: time.Now().Add(-keepHosts)}))
		if err := restarted.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		pass(time.Minute)
		if silent := restarted.silentAfter(); !slices.Equal(silent, []string{"b"}) || restarted.totals().failed != 1 {
			t.Errorf("after a restart, silent are %q", silent)
		}

		if _, err := restarted.Decide(Removal("b", known[0].Address, known[0].Services)); err != nil {
			t.Fatal(err)
		}
		if silent := restarted.silentAfter(); len(silent) != 0 || restarted.totals().failed != 0 || restarted.KnownPeers() != nil {
			t.Errorf("after the removal, silent are %q, and known are %v", silent, restarted.KnownPeers())
		}
		within(t, time.Minute, "the end of the search", func() bool { return len(restarted.Snapshot().Missing) == 0 })
	})
}

func TestARememberedPeerIsFoundWithoutBeingConfigured(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a, restarted := start(t), unstarted(t)
		restarted.Remember([]KnownPeer{{Name: a.name, Address: a.Addr().String(), Services: map[string]string{"people": "https://a"}}})
		if err := restarted.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		within(t, time.Second, "the mesh", func() bool { return whole([]*node{a, restarted}) })
	})
}

func TestAReplacedHostIsAcceptedSoonAndIsNoDuplicate(t *testing.T) {
	simulate(t, func(t *testing.T) {
		a := advertising(t, "a")
		b := advertising(t, "b", a)
		old := advertising(t, "c", a, b)
		if err := old.Stop(); err != nil {
			t.Fatal(err)
		}
		began, next := time.Now(), start(t, named("c"), peersOf(a), realTiming)
		within(t, time.Second, "the conflict", func() bool { return a.peer("c").Rival != "" && next.Snapshot().Rival != "" })
		within(t, 25*time.Second, "the new host", func() bool {
			return !slices.ContainsFunc([]*node{a, b}, func(n *node) bool { return n.peer("c").Address != next.Addr().String() })
		})
		t.Logf("accepted after %v", time.Since(began))
		within(t, 15*time.Second, "the end of the conflict", func() bool {
			return a.peer("c").Rival == "" && b.peer("c").Rival == "" && next.Snapshot().Rival == ""
		})
		for _, n := range []*node{a, b, next} {
			if conflicts := n.metric("name_conflicts_total", ""); conflicts > 0 {
				t.Errorf("a host has reported %v conflicts with a dead host", conflicts)
			}
		}
	})
}

func TestTheStepsOfAKeyChangeCanRunBackToBack(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3, realTiming)
		old, next := keyFile(t, meshKey()), keyFile(t, NewKey())
		for _, files := range [][]string{{old, next}, {next, old}, {next}} {
			for _, n := range nodes {
				if err := n.Reload(withKeys(n, files...), false); err != nil {
					t.Fatal(err)
				}
			}
		}
		stays(t, 10*time.Second, "all members", func() bool { return whole(nodes) })
	})
}

func TestAReplacedKeyIsUsedOnceAllPeersHaveIt(t *testing.T) {
	simulate(t, func(t *testing.T) {
		all := startMesh(t, 4, realTiming)
		nodes, stolen := all[:3], all[3]
		old, next := stolen.Snapshot().KeyIDs[0], keyFile(t, NewKey())
		for _, n := range append(nodes[:3:3], nodes[0]) { // a further reload changes nothing
			if err := n.Reload(withKeys(n, next), false); err != nil {
				t.Fatal(err)
			}
		}
		stays(t, 10*time.Second, "the old key, which one peer needs", func() bool { return whole(all) && nodes[0].Snapshot().KeyIDs[0] == old })
		if _, err := nodes[0].Decide(Removal(stolen.name, stolen.Addr().String(), nil)); err != nil {
			t.Fatal(err)
		}
		within(t, 10*time.Second, "the end of the old key", func() bool {
			return !slices.ContainsFunc(nodes, func(n *node) bool { return slices.Contains(n.Snapshot().KeyIDs, old) })
		})
		within(t, time.Minute, "the removed node's exclusion", func() bool { return whole(nodes) })
		synctest.Wait() // the failure is counted after the peer has left the table
		for _, n := range nodes {
			if failed := n.metric("peer_events_total", eventFailed); failed != 1 {
				t.Errorf("%s saw %v peers fail, want only the removed one", n.name, failed)
			}
		}
	})
}

func TestAPeersClockIsCompared(t *testing.T) {
	n := unstarted(t)
	d, peer := n.endpoint.delegate, &memberlist.Node{Name: "b"}
	d.NotifyJoin(peer)
	simulate(t, func(t *testing.T) {
		for _, c := range []struct {
			payload []byte
			want    time.Duration
		}{
			{nil, 0},
			{clockPayload(time.Now().Add(-10 * time.Minute)), -10 * time.Minute},
			{clockPayload(time.Now().Add(time.Minute)), time.Minute},
			{clockPayload(time.Now().Add(3 * time.Second)), 0},
			{d.AckPayload(), 0},
		} {
			d.NotifyPingComplete(peer, time.Millisecond, c.payload)
			if got, skewed := n.peer("b").ClockOffset, n.totals().skewed; got != c.want || (skewed == 1) != (c.want != 0) {
				t.Errorf("offset %v and %d skewed peers, want %v", got, skewed, c.want)
			}
		}
	})
}

func TestMovesReachThePeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var mu sync.Mutex
		sent, got := Moves{}, Moves{}
		nodes := startMesh(t, 2, func(_ *Config, o *Options) {
			o.OnMoves = func(moves Moves) { mu.Lock(); maps.Copy(got, moves); mu.Unlock() }
		})
		for i := range uint64(200) {
			sent[1<<63+i] = 1<<20 + i
		}
		nodes[0].AnnounceMoves(sent)
		within(t, time.Second, "all moves", func() bool { mu.Lock(); defer mu.Unlock(); return maps.Equal(got, sent) })
	})
}
