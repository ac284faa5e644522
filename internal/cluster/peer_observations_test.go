package cluster

import (
	"testing"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// want checks whether the servers' classes are assumed from peers, and how many servers are eligible.
func (c *cluster) want(after string, assumed bool, eligible int) {
	c.t.Helper()
	for id, m := range c.members.all() {
		if m.assumed != assumed {
			c.t.Errorf("%s: the class of %s is assumed: %v, want %v", after, id, m.assumed, assumed)
		}
	}
	if got := c.pool.Eligible(); got != eligible {
		c.t.Errorf("%s: %d servers are used, want %d", after, got, eligible)
	}
}

func TestPeerObservationsCountUntilTheFirstProbe(t *testing.T) {
	for peers, decided := range map[gossip.State]bool{
		gossip.StateReady: true, gossip.StateDegraded: true, gossip.StateDown: true, gossip.StateMisconfigured: true,
		gossip.StateSuspect: false, "a state of newer peers": false,
	} {
		testnet.Run(t, string(peers), func(t *testing.T) {
			c, id := unstarted(t)
			c.ConsiderPeers(id, gossip.Observation{State: peers}, peers)
			c.want("what peers see", decided, 1)
			c.onProbe(id, health.Result{Kind: health.Local})
			c.want("a probe that did not leave this host", decided, 1)
			c.onProbe(id, health.Result{Kind: health.Timeout})
			c.want("the first probe", false, 1)
		})
	}
}

// A server that peers cannot use is ranked last. That must not promote a server that starts as DOWN, such
// as a discovered address.
func TestPeersRankAServerThatWasNeverProbed(t *testing.T) {
	for _, c := range []struct {
		local balancer.Class
		peers health.State
		want  balancer.Class
	}{
		{balancer.Suspect, health.Ready, balancer.Ready},
		{balancer.Suspect, health.Degraded, balancer.Degraded},
		{balancer.Suspect, health.Down, balancer.Degraded},
		{balancer.Suspect, health.Misconfigured, balancer.Degraded},
		{balancer.Down, health.Ready, balancer.Ready},
		{balancer.Down, health.Degraded, balancer.Degraded},
		{balancer.Down, health.Down, balancer.Down},
		{balancer.Down, health.Misconfigured, balancer.Down},
	} {
		if got := assumedClass(c.peers, c.local); got != c.want {
			t.Errorf("peers see %v: class %v after %v, want %v", c.peers, got, c.local, c.want)
		}
	}
}

func TestPeerObservationsDoNotReplaceLocalOnes(t *testing.T) {
	testnet.Run(t, "by a probe whose result is not published yet", func(t *testing.T) {
		c, id := unstarted(t)
		c.onProbe(id, health.Result{Kind: health.Timeout})
		c.assume(id, gossip.StateReady)
		c.want("peers see READY", false, 1)
	})
	testnet.Run(t, "as a server of another cluster", func(t *testing.T) {
		c, id := unstarted(t)
		c.onTransition(health.Transition{
			ID: id, From: health.Suspect, To: health.Misconfigured, Cause: health.WrongCluster,
		})
		c.assume(id, gossip.StateReady)
		c.want("peers see READY", false, 0)
	})
	testnet.Run(t, "before the upstreams were listed again", func(t *testing.T) {
		c, id := unstarted(t)
		c.onProbe(id, health.Result{Kind: health.Timeout})
		if err := c.members.refresh(); err != nil {
			t.Fatal(err)
		}
		c.assume(id, gossip.StateReady)
		c.want("peers see READY", false, 1)
	})
}

func TestAnUnknownUpstreamHasNoObservation(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, _ := unstarted(t)
		if o, ok := c.Observation("192.0.2.9:6443"); ok {
			t.Errorf("observation %+v", o)
		}
		c.assume("192.0.2.9:6443", gossip.StateReady)
		c.onProbe("192.0.2.9:6443", health.Result{Kind: health.Pass})
		c.want("news of an upstream that is gone", false, 1)
	})
}

func TestTheLogNamesThePeerThatReportedADeadServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, id := unstarted(t)
		fail := func(want any) {
			t.Helper()
			c.onProbe(id, health.Result{Kind: health.Refused})
			c.onTransition(health.Transition{ID: id, From: health.Suspect, To: health.Down, Cause: health.Refused})
			lines := c.logs.FilterMessage("API server is DOWN").All()
			if got := lines[len(lines)-1].ContextMap()["reportedBy"]; got != want {
				t.Errorf("failure %d was reported by %v, want %v", len(lines), got, want)
			}
		}
		for _, peer := range []string{"bastion-2", "bastion-3"} {
			c.ConsiderPeers(id, gossip.Observation{Node: peer, State: gossip.StateDown}, "")
		}
		fail("bastion-2")
		c.onProbe(id, health.Result{Kind: health.Pass, Code: 200})
		fail(nil)
	})
}
