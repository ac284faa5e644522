package gossip

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

func TestDecisionReachesAllNodesWithinASecond(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 5)
		until := time.Now().Add(time.Hour).UTC().Truncate(time.Millisecond)
		started := time.Now()
		want, err := nodes[2].Decide(Decision{Kind: Revoke, Target: ClientID("alice"), On: true, Until: until, Reason: "left the team"})
		if err != nil {
			t.Fatal(err)
		}
		for i, n := range nodes {
			if i == 2 {
				continue
			}
			within(t, time.Second, "the revocation", func() bool { return len(n.gotDecisions()) == 1 })
			if diff := cmp.Diff([]Decision{want}, n.gotDecisions()); diff != "" {
				t.Errorf("%s got (-want +got):\n%s", n.name, diff)
			}
			if diff := cmp.Diff([]Decision{want}, n.holding()); diff != "" {
				t.Errorf("the snapshot of %s (-want +got):\n%s", n.name, diff)
			}
		}
		t.Logf("all four others got it after %v", time.Since(started))
		if want.By != nodes[2].name || want.Counter != uint64(want.At.UnixMilli()) || want.At.IsZero() || want.Reason == "" {
			t.Errorf("the decision is %+v", want)
		}
		if got := nodes[2].gotDecisions(); len(got) != 0 {
			t.Errorf("the node of the decision got it: %v", got)
		}
	})
}

func TestLastDecisionWins(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		var last uint64
		decide := func(n *node, on bool) Decision {
			t.Helper()
			i, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, On: on, Counter: last})
			if err != nil {
				t.Fatal(err)
			}
			last = i.Counter
			for _, other := range nodes {
				within(t, 2*time.Second, "the decision", func() bool {
					all := other.Export()
					return len(all) == 1 && all[0].Counter == i.Counter && all[0].On == on
				})
			}
			return i
		}
		decide(nodes[0], true)
		second := decide(nodes[1], false)
		if third := decide(nodes[2], true); third.Counter <= second.Counter {
			t.Errorf("the third decision has counter %d, the second %d", third.Counter, second.Counter)
		}
		decide(nodes[0], false)
		if got := nodes[1].holding(); len(got) != 0 {
			t.Errorf("taken back, and shown as holding: %v", got)
		}
	})
}

// Two operators decide at once, on nodes that do not hear each other: after
// that all agree on one of both.
func TestConcurrentDecisionsConverge(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		lan.cut("all", nodes[:1], nodes[1:])
		for _, n := range nodes {
			if _, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, On: true, Reason: n.name}); err != nil {
				t.Fatal(err)
			}
		}
		lan.cut("", nodes[:1], nodes[1:])
		within(t, 20*time.Second, "agreement", func() bool { return cmp.Equal(nodes[0].Export(), nodes[1].Export()) })
		if won := nodes[0].Export()[0]; won.By != max(nodes[0].name, nodes[1].name) {
			t.Errorf("the decision of %s won, and the greater name does", won.By)
		}
	})
}

// TestARefusalOutranksAnApproval that was given on another node while the two did not hear each
// other, however much was decided there.
func TestARefusalOutranksAnApproval(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		decide := func(n *node, i Decision) {
			t.Helper()
			if _, err := n.Decide(i); err != nil {
				t.Fatal(err)
			}
		}
		agree := func() bool { return len(nodes[1].Export()) > 0 && cmp.Equal(nodes[0].Export(), nodes[1].Export()) }
		request := Decision{Kind: Grant, Target: GrantID("ann", "prod", "all"), Name: "ann", On: true, Request: "1", Wanted: time.Hour, Counter: 1}
		decide(nodes[0], request)
		within(t, 2*time.Second, "the request", agree)
		lan.cut("all", nodes[:1], nodes[1:])
		refused, granted := nodes[0], nodes[1]
		if refused.name > granted.name {
			refused, granted = granted, refused
		}
		decide(refused, Decision{Kind: Grant, Target: request.Target, Name: "ann", Counter: 1})
		for range 5 {
			decide(granted, Decision{Kind: Drain, Target: upstreamA, On: true})
		}
		request.Wanted, request.ApprovedBy = 0, "bob"
		decide(granted, request)
		lan.cut("", nodes[:1], nodes[1:])
		within(t, 20*time.Second, "agreement", agree)
		for _, i := range granted.Export() {
			if i.Kind == Grant && i.On {
				t.Errorf("what was refused is granted: %+v", i)
			}
		}
		won, err := granted.Decide(request)
		if err != nil || won.On {
			t.Errorf("an approval after the refusal: %+v, %v", won, err)
		}
	})
}

func TestDecisionsSurviveRestarts(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		if _, err := nodes[0].Decide(Decision{Kind: Revoke, Target: ClientID("alice"), On: true}); err != nil {
			t.Fatal(err)
		}
		within(t, 2*time.Second, "the revocation", func() bool { return len(nodes[1].gotDecisions()) == 1 })
		if err := nodes[0].Stop(); err != nil {
			t.Fatal(err)
		}
		// The other lives: who comes back learns it from there.
		again := start(t, peersOf(nodes[1]))
		within(t, 5*time.Second, "the revocation again", func() bool { return len(again.gotDecisions()) == 1 })

		// All go. What one of them wrote down is there when they come back.
		kept := again.Export()
		kept[0].Counter += uint64(time.Hour.Milliseconds()) // as from a host whose clock is ahead
		for _, n := range []*node{nodes[1], again} {
			if err := n.Stop(); err != nil {
				t.Fatal(err)
			}
		}
		first := unstarted(t)
		if err := first.Import(kept); err != nil {
			t.Fatal(err)
		}
		if err := first.Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		second := start(t, peersOf(first))
		within(t, 5*time.Second, "the revocation from a file", func() bool { return len(second.gotDecisions()) == 1 })
		if got := first.gotDecisions(); len(got) != 0 {
			t.Errorf("the node that imported got: %v", got)
		}
		if i, err := second.Decide(Decision{Kind: Revoke, Target: ClientID("alice"), Counter: kept[0].Counter}); err != nil || i.Counter != kept[0].Counter+1 {
			t.Errorf("a decision after the import is %+v, %v", i, err)
		}
	})
}

// A pending lift is sent again after a crash, and a peer's decision can arrive just before it.
func TestALiftEndsOnlyTheRevocationThatItNames(t *testing.T) {
	n := unstarted(t)
	revocation := Decision{Kind: Revoke, Target: ClientID("alice"), On: true, By: "peer", Counter: 7}
	lift := Decision{Kind: Revoke, Target: revocation.Target, Counter: 7}
	if err := n.Import([]Decision{revocation}); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if got, err := n.Decide(lift); err != nil || got.On || got.Counter != 8 {
			t.Errorf("got %+v, %v; want a lift with counter 8", got, err)
		}
	}
	revocation.Counter = 8
	if err := n.Import([]Decision{revocation}); err != nil {
		t.Fatal(err)
	}
	if got, err := n.Decide(lift); err != nil || !got.On {
		t.Errorf("got %+v, %v; want the newer revocation", got, err)
	}
}

func TestImportedDecisionDoesNotReplaceALaterOne(t *testing.T) {
	n := unstarted(t)
	on, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, On: true})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, Counter: on.Counter}); err != nil {
		t.Fatal(err)
	}
	if err := n.Import([]Decision{on}); err != nil {
		t.Fatal(err)
	}
	if all := n.Export(); len(all) != 1 || all[0].On {
		t.Errorf("the older decision holds: %v", all)
	}
}

func TestImportRefusesInvalidDecisions(t *testing.T) {
	n := unstarted(t)
	good := Decision{Kind: Drain, Target: upstreamA, On: true, By: "a", Counter: 1}
	for name, spoil := range map[string]func(*Decision){
		"kind":    func(i *Decision) { i.Kind = "reboot" },
		"target":  func(i *Decision) { i.Target = "prod" },
		"author":  func(i *Decision) { i.By = "" },
		"counter": func(i *Decision) { i.Counter = 0 },
		"order":   func(i *Decision) { i.Counter = wire.MaxSequence },
	} {
		bad := good
		spoil(&bad)
		if err := n.Import([]Decision{bad}); err == nil {
			t.Errorf("a decision with a bad %s was taken", name)
		}
	}
	if err := n.Import([]Decision{{Kind: "x"}, good}); err == nil || len(n.Export()) != 1 {
		t.Errorf("one bad decision besides a good one: %v, %v", err, n.Export())
	}
}

func TestDecisionsThatEndedLongAgoAreIgnored(t *testing.T) {
	n := unstarted(t)
	ended := Decision{Kind: Revoke, Target: ClientID("bob"), On: true, By: "x", Counter: 7}
	for name, c := range map[string]struct {
		until time.Time
		want  int
	}{
		"ended a minute ago by this clock": {time.Now().Add(-time.Minute), 1},
		"ended two days ago":               {time.Now().Add(-48 * time.Hour), 0},
	} {
		t.Run(name, func(t *testing.T) {
			ended.Target = ClientID(name)
			ended.Until = c.until
			before := len(n.Export())
			n.take(encodeDecision(ended))
			if got := len(n.Export()) - before; got != c.want {
				t.Errorf("%d were taken, want %d", got, c.want)
			}
			if holds := n.holding(); len(holds) != 0 {
				t.Errorf("it is shown as holding: %v", holds)
			}
		})
	}
}

func TestWithdrawnDecisionsMakeRoomForNewOnes(t *testing.T) {
	n := unstarted(t)
	now := time.Now()
	for i := range wire.MaxDecisions {
		d := encodeDecision(Decision{Kind: Drain, Target: ClientID(string(rune(i + 1000))), On: i != 5, By: "a", Counter: uint64(i + 1)})
		if n.known.replica.Decide(d, now) != replica.Changed {
			t.Fatalf("decision %d was not taken", i)
		}
	}
	on, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, On: true})
	if err != nil {
		t.Errorf("the one that was taken back made no room: %v", err)
	}
	if _, err := n.Decide(Decision{Kind: Drain, Target: upstreamB, On: true}); err == nil {
		t.Error("more decisions hold than there is room for")
	}
	if off, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, Counter: on.Counter}); err != nil || off.On {
		t.Errorf("taking one back needs no room: %v", err)
	}
}
