package gossip

import (
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus/testutil"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

func TestEachNodeLearnsWhatTheOthersObserve(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		since := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
		said := Observation{Upstream: upstreamA, State: StateDown, Reason: "connection refused", Breaker: "open", Since: since}
		if err := nodes[0].Observe(said); err != nil {
			t.Fatal(err)
		}
		said.Node = nodes[0].name
		for _, n := range nodes[1:] {
			within(t, 3*time.Second, "the observation", func() bool { return len(n.gotObservations()) > 0 })
			if diff := cmp.Diff([]Observation{said}, n.gotObservations()); diff != "" {
				t.Errorf("the hook got (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff([]Observation{said}, n.Snapshot().Observations); diff != "" {
				t.Errorf("the snapshot shows (-want +got):\n%s", diff)
			}
		}
		if got := nodes[0].gotObservations(); len(got) != 0 {
			t.Errorf("the observer got its own observation: %v", got)
		}
	})
}

func TestForgetWithdrawsAnObservation(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		nodes[0].see(upstreamA, StateReady)
		within(t, 3*time.Second, "the observation", func() bool { return len(nodes[1].observed(upstreamA)) == 1 })
		nodes[0].Forget(upstreamA)
		within(t, 3*time.Second, "its end", func() bool { return len(nodes[1].observed(upstreamA)) == 0 })
		nodes[0].see(upstreamA, StateDown)
		within(t, 3*time.Second, "a new one", func() bool { return len(nodes[1].observed(upstreamA)) == 1 })
	})
}

func TestUpstreamsThatComeAndGoLeaveNothingBehind(t *testing.T) {
	n := unstarted(t)
	n.see(upstreamA, StateReady)
	for i := range 5 * maxForgotten {
		id := ClientID(string(rune('a' + i)))
		n.see(id, StateReady)
		n.Forget(id)
	}
	if facts := n.totals().facts; facts > maxForgotten+4 {
		t.Errorf("%d facts are kept of upstreams that are gone", facts)
	}
	if got := n.states(upstreamA); got[n.name] != StateReady {
		t.Errorf("the one that stayed is seen as %v", got)
	}
}

func TestObservationsOfUnknownUpstreamsAreCountedAndPassedOn(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		for _, n := range nodes {
			n.Know([]string{upstreamA})
		}
		nodes[0].see(upstreamB, StateDown)
		nodes[0].see(upstreamA, StateReady)
		n := nodes[1]
		within(t, 3*time.Second, "both observations", func() bool {
			return len(n.gotObservations()) > 0 && n.metric("ignored_total", ignoredUpstream) > 0
		})
		for _, o := range n.gotObservations() {
			if o.Upstream != upstreamA {
				t.Errorf("the hook got %v", o)
			}
		}
		s := n.Snapshot()
		if len(s.Observations) != 1 || s.Observations[0].Upstream != upstreamA {
			t.Errorf("the snapshot has %v", s.Observations)
		}
		// A third node, which knows it, learns it from the one that does not.
		knowing := start(t, peersOf(n))
		within(t, 3*time.Second, "the observation by way of another", func() bool { return len(knowing.observed(upstreamB)) == 1 })
	})
}

func TestMajority(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 4)
		mine := nodes[3]
		for name, c := range map[string]struct {
			said []State
			want State
		}{
			"no peer has an observation":   {said: nil},
			"one peer is enough":           {said: []State{StateDown}, want: StateDown},
			"two peers disagree":           {said: []State{StateDown, StateReady}},
			"two of three agree":           {said: []State{StateDown, StateReady, StateReady}, want: StateReady},
			"undecided peers do not count": {said: []State{StateSuspect, StateSuspect, StateReady}, want: StateReady},
			"three peers disagree":         {said: []State{StateDown, StateReady, StateDegraded}},
		} {
			id := ClientID(name)
			mine.see(id, StateDown) // which does not count
			for i, state := range c.said {
				nodes[i].see(id, state)
			}
			within(t, 3*time.Second, "all observations", func() bool { return len(mine.observed(id)) == len(c.said)+1 })
			if state, ok := mine.Majority(id); state != c.want || ok != (c.want != "") {
				t.Errorf("%s: got %q, %v; want %q", name, state, ok, c.want)
			}
		}
	})
}

func TestNodeThatAloneSeesAnUpstreamDownIsIsolated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		nodes[0].see(upstreamA, StateDown)
		nodes[1].see(upstreamA, StateReady)
		within(t, 3*time.Second, "the observation", func() bool { return len(nodes[0].observed(upstreamA)) == 2 })
		if got := nodes[0].Isolated(); len(got) != 0 {
			t.Errorf("one of three sees it up, and %v counts as isolated", got)
		}
		nodes[2].see(upstreamA, StateDegraded)
		within(t, 3*time.Second, "isolation", func() bool { return len(nodes[0].Isolated()) == 1 })
		if got := nodes[1].Isolated(); len(got) != 0 {
			t.Errorf("a node that sees it up is isolated from %v", got)
		}
		if got := nodes[0].Snapshot().Isolated; !cmp.Equal(got, []string{upstreamA}) {
			t.Errorf("the snapshot says %v", got)
		}
	})
}

func TestOfTwoNodesNoneIsIsolated(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		nodes[0].see(upstreamA, StateDown)
		nodes[1].see(upstreamA, StateReady)
		within(t, 3*time.Second, "the observation", func() bool { return len(nodes[0].observed(upstreamA)) == 2 })
		if got := nodes[0].Isolated(); len(got) != 0 {
			t.Errorf("isolated from %v on the word of one peer", got)
		}
	})
}

func TestNodeInfoAndLoadReachThePeers(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		want := NodeInfo{
			Version: "v1.2.3", ConfigHash: "abc", AdminAddress: "127.0.0.1:9801",
			Started: time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC), Load: Load{InFlight: 1, Streams: 2},
		}
		nodes[0].Describe(want)
		nodes[1].Describe(NodeInfo{ConfigHash: "abc"})
		name := nodes[0].name
		within(t, 3*time.Second, "the node info", func() bool { return nodes[1].peer(name).Version == want.Version })
		want.Load = Load{InFlight: 40}
		nodes[0].Describe(want)
		within(t, 10*time.Second, "the load", func() bool { return nodes[1].peer(name).Load == want.Load })
		if diff := cmp.Diff(want, nodes[1].peer(name).NodeInfo); diff != "" {
			t.Errorf("node info (-want +got):\n%s", diff)
		}
		for _, p := range nodes[1].gotPeers() {
			if p.Version == "" && p.Load != (Load{}) {
				t.Errorf("the hook got a load alone: %+v", p)
			}
		}
	})
}

func TestNodeWithoutPeersQueuesNothing(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := start(t)
		for range 100 {
			n.see(upstreamA, StateDown)
			n.see(upstreamA, StateReady)
			if _, err := n.Decide(Decision{Kind: Drain, Target: upstreamA, On: true}); err != nil {
				t.Fatal(err)
			}
		}
		if queued := n.outbox.len(); queued != 0 {
			t.Errorf("%d messages wait for nobody", queued)
		}
		peer := start(t, peersOf(n))
		within(t, 3*time.Second, "what it said alone", func() bool {
			return len(peer.observed(upstreamA)) == 1 && len(peer.holding()) == 1
		})
		if err := peer.Stop(); err != nil {
			t.Fatal(err)
		}
		within(t, 10*time.Second, "the peer's end", func() bool { return n.totals().alive == 0 })
		n.see(upstreamB, StateDown)
		if queued := n.outbox.len(); queued != 0 {
			t.Errorf("%d messages wait for nobody again", queued)
		}
	})
}

func TestInvalidFactsAndDecisionsAreNotPublished(t *testing.T) {
	n := unstarted(t)
	if err := n.Observe(Observation{Upstream: "https://10.0.0.1", State: StateReady}); err == nil {
		t.Error("an invalid upstream ID was accepted")
	}
	if err := n.Observe(Observation{Upstream: upstreamA, State: "FINE"}); err == nil {
		t.Error("an invalid state was accepted")
	}
	if _, err := n.Decide(Decision{Kind: "reboot", Target: upstreamA}); err == nil {
		t.Error("a decision of no kind was taken")
	}
	if _, err := n.Decide(Decision{Kind: Drain, Target: "prod"}); err == nil {
		t.Error("a decision without a target was taken")
	}
}

func TestSnapshotOfTwoNodes(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 2)
		within(t, 5*time.Second, "a ping each way", func() bool {
			return nodes[0].peer(nodes[1].name).UDP == UDPOK && nodes[0].peer(nodes[1].name).KeyIDs != nil &&
				len(nodes[0].peer(nodes[1].name).KeyIDs) == 1
		})
		want := Snapshot{
			Node: nodes[0].name, Address: nodes[0].Addr().String(), KeyIDs: nodes[1].Snapshot().KeyIDs,
			Absent: []Absence{}, Missing: []string{}, Isolated: []string{}, Observations: []Observation{},
			Peers: []Peer{{Name: nodes[1].name, Address: nodes[1].Addr().String(), State: PeerAlive, UDP: UDPOK, KeyIDs: nodes[0].Snapshot().KeyIDs}},
		}
		if diff := cmp.Diff(want, nodes[0].Snapshot(), cmpopts.IgnoreFields(Peer{}, "LastHeard")); diff != "" {
			t.Errorf("snapshot (-want +got):\n%s", diff)
		}
	})
}

func TestPropagationIsMeasured(t *testing.T) {
	simulate(t, func(t *testing.T) {
		nodes := startMesh(t, 3)
		within(t, 10*time.Second, "a beacon that came back", func() bool { return nodes[0].metric("propagation_seconds", "") > 0 })
	})
}

func TestMetricsAreWellNamedAndExistFromTheStart(t *testing.T) {
	n := unstarted(t)
	problems, err := testutil.GatherAndLint(n.registry)
	if err != nil || len(problems) > 0 {
		t.Errorf("%v, %v", problems, err)
	}
	for _, reason := range ignoredReasons {
		if got := testutil.ToFloat64(n.metrics.ignored.WithLabelValues(reason)); got != 0 {
			t.Errorf("%s = %v", reason, got)
		}
	}
	if err := n.Stop(); err != nil {
		t.Fatal(err)
	}
	if families, err := n.registry.Gather(); err != nil || len(families) > 0 {
		t.Errorf("after Stop, %d metrics are left, %v", len(families), err)
	}
}

func TestAnotherStopLeavesTheMetricsOfTheNextMesh(t *testing.T) {
	first := unstarted(t)
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	unstarted(t, func(_ *Config, o *Options) { o.Registerer = first.registry })
	if err := first.Stop(); err != nil {
		t.Fatal(err)
	}
	if families, err := first.registry.Gather(); err != nil || len(families) == 0 {
		t.Errorf("the next mesh has %d metrics, %v", len(families), err)
	}
}

func TestObservationsOfOneNodeAreBounded(t *testing.T) {
	n := unstarted(t)
	for i := range wire.MaxFacts + 50 {
		n.see(ClientID(string(rune(i+1000))), StateReady)
	}
	if n.totals().facts > wire.MaxFacts || n.metric("ignored_total", ignoredFull) == 0 {
		t.Errorf("%d facts, and %v were not taken", n.totals().facts, n.metric("ignored_total", ignoredFull))
	}
	if m, complete := n.known.replica.Message(n.name, n.known.peerTable.present); !complete || wire.Size(m) > wire.MaxState {
		t.Errorf("all facts have %d bytes, complete: %v", wire.Size(m), complete)
	}
}

func TestNodeDoesNotJoinItself(t *testing.T) {
	simulate(t, func(t *testing.T) {
		n := start(t, func(c *Config, _ *Options) {
			c.Peers, c.BindAddress = []string{"127.0.0.1", "192.0.2.1"}, "0.0.0.0:7946"
			c.AdvertiseAddress = newIP().String()
		})
		for address, want := range map[string]bool{n.Addr().String(): false, "127.0.0.1:7946": false, "127.0.0.1:7947": true, "192.0.2.1:7946": true} {
			if got := n.endpoint.reachable(netip.MustParseAddrPort(address)); got != want {
				t.Errorf("%s may be a peer: %v, want %v", address, got, want)
			}
		}
	})
}

// They show that packets are lost.
func TestFactsThatNoPeerPassesOnAreCounted(t *testing.T) {
	n := unstarted(t)
	n.known.peerTable.join(&memberlist.Node{Name: "there", Addr: net.IPv4(10, 0, 0, 1)}, time.Now())
	n.see(upstreamA, StateDown)
	n.known.expire(time.Now().Add(echoTimeout-time.Second), n.options.Profile)
	if got := n.metric("propagation_lost_total", ""); got != 0 {
		t.Errorf("%v counted too early", got)
	}
	n.known.expire(time.Now().Add(echoTimeout), n.options.Profile)
	n.known.expire(time.Now().Add(2*echoTimeout), n.options.Profile)
	if got := n.metric("propagation_lost_total", ""); got != 1 {
		t.Errorf("%v counted, want 1", got)
	}
}
