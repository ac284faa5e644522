package gossip

import (
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// A peer that has missed a quick restart does not join the node again, and only syncs with it periodically.
func TestOnJoinFollowsAnyFirstFullStateOfAPeer(t *testing.T) {
	simulate(t, func(t *testing.T) {
		var calls atomic.Int32
		n := start(t, func(_ *Config, o *Options) { o.OnJoin = func() { calls.Add(1) } })
		other := start(t)
		for i, step := range []struct {
			from *node
			want int32
		}{{n, 0}, {other, 1}, {other, 1}} {
			n.endpoint.delegate.MergeRemoteState(step.from.endpoint.delegate.LocalState(false), false)
			synctest.Wait()
			if got := calls.Load(); got != step.want {
				t.Errorf("%d calls after sync %d, want %d", got, i+1, step.want)
			}
		}
	})
}

func TestOnPeerReportsNodeInfoThatReturnsAfterItExpired(t *testing.T) {
	simulate(t, func(t *testing.T) {
		const relay = "127.0.0.1:7947"
		n := start(t)
		other := start(t)
		other.Describe(NodeInfo{RelayAddress: relay})
		member := &memberlist.Node{Name: other.name, Addr: net.IP(other.ip.AsSlice()), Port: 1}
		reported := func() string {
			synctest.Wait()
			events := n.gotPeers()
			return events[len(events)-1].RelayAddress
		}
		for _, when := range []string{"at first", "after a partition"} {
			n.endpoint.delegate.NotifyJoin(member)
			if got := reported(); got != "" {
				t.Fatalf("%s, the relay address %q is known before the peer's facts", when, got)
			}
			n.endpoint.delegate.MergeRemoteState(other.endpoint.delegate.LocalState(false), false)
			if got := reported(); got != relay {
				t.Errorf("%s, the relay address is %q, want %q", when, got, relay)
			}
			n.endpoint.delegate.NotifyLeave(member)
			pass(2 * quick().FactTTL)
		}
	})
}

func TestNoKindOfFactOfThisReleaseCountsAsUnknown(t *testing.T) {
	simulate(t, func(t *testing.T) {
		for number, name := range wire.Fact_Kind_name {
			if number == 0 {
				continue
			}
			n := start(t)
			facts := []*wire.Fact{{Kind: wire.Fact_Kind(number), Seq: 1}}
			in := inbox{known: n.known, outbox: n.outbox, hooks: n.hooks, metrics: n.metrics}
			n.known.mu.Lock()
			in.mergeUpdate(&wire.Message{Records: []*wire.Record{{Node: "other", Epoch: 1, Facts: facts}}})
			n.known.mu.Unlock()
			if n.metric("ignored_total", ignoredKind) != 0 {
				t.Errorf("%s counts as unknown", name)
			}
		}
	})
}

// The host that made a decision may fail before it has reached every peer.
func TestAPeerForwardsADecisionOnce(t *testing.T) {
	simulate(t, func(t *testing.T) {
		origin := start(t)
		if _, err := origin.Decide(Decision{Kind: Revoke, Target: ClientID("ann"), On: true}); err != nil {
			t.Fatal(err)
		}
		state, err := wire.Decode(origin.endpoint.delegate.LocalState(false))
		if err != nil {
			t.Fatal(err)
		}
		n := start(t)
		for i, want := range []int{1, 0} {
			in := inbox{known: n.known, outbox: newOutbox(func() int { return 3 }, n.metrics), hooks: n.hooks, metrics: n.metrics}
			n.known.mu.Lock()
			in.mergeUpdate(&wire.Message{Decisions: state.GetDecisions()})
			n.known.mu.Unlock()
			if got := len(in.outbox.take(0, wire.MaxMessage)); got != want {
				t.Errorf("%d messages wait after receipt %d, want %d", got, i+1, want)
			}
		}
	})
}
