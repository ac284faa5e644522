package peering

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// saved returns what gives a host a stored state with some decisions, and with the names of some known clients.
func saved(decided []gossip.Decision, clients ...string) func(*decision.Store) error {
	k := &decision.Known{Clients: map[string]string{}}
	for _, name := range clients {
		k.Clients[gossip.ClientID(name)] = name
	}
	return func(s *decision.Store) error {
		s.Settle(decided, nil, k)
		return nil
	}
}

func unnamed(client string, on bool, counter uint64) gossip.Decision {
	return gossip.Decision{
		Kind: gossip.Revoke, Target: gossip.ClientID(client), On: on, Counter: counter,
		By: "old", At: time.Now().Add(-time.Hour).Truncate(time.Millisecond).UTC(), Reason: "has left",
	}
}

func (h *host) decisionAbout(client string) (i gossip.Decision) {
	all := h.store.Snapshot().Mesh
	if at := slices.IndexFunc(all, func(i gossip.Decision) bool { return i.Target == gossip.ClientID(client) }); at >= 0 {
		i = all[at]
	}
	return i
}

func TestRevocationsOfAnEarlierReleaseGetTheirNames(t *testing.T) {
	n := newNetwork(t)
	configured, removed, unknown := unnamed("alice", true, 1), unnamed("bob", true, 2), unnamed("carol", true, 3)
	stale, lift := unnamed("dave", true, 4), unnamed("dave", false, 5)
	b := n.host("b", saved([]gossip.Decision{removed, unknown, lift}))
	a := n.host("a", saved([]gossip.Decision{configured, removed, unknown, stale}, "bob", "dave"))

	configured.Name, removed.Name = "alice", "bob"
	for _, h := range []*host{a, b} {
		h.await("the names and the lift", func() bool {
			return h.decisionAbout("alice").Name != "" && h.decisionAbout("bob").Name != "" && !h.decisionAbout("dave").On
		})
		for client, want := range map[string]gossip.Decision{"alice": configured, "bob": removed, "carol": unknown, "dave": lift} {
			if diff := cmp.Diff(want, h.decisionAbout(client)); diff != "" {
				t.Errorf("%s on %s (-want +got):\n%s", client, h.Name(), diff)
			}
		}
		if diff := cmp.Diff(map[string]time.Time{"alice": {}, "bob": {}}, h.store.Revocations()); diff != "" {
			t.Errorf("revoked on %s (-want +got):\n%s", h.Name(), diff)
		}
	}
}

func TestAClientIsRevokedOnAHostThatDoesNotListIt(t *testing.T) {
	n := newNetwork(t)
	a := n.host("a", func(s *decision.Store) error { return s.Revoke("bob", time.Time{}, "") })
	b := n.host("b")
	a.decide(func() error { return a.store.Revoke("carol", time.Time{}, "") })
	b.await("both revocations", func() bool { return len(b.store.Revocations()) == 2 })
}

// Each host sends its revocation when it meets the other, mostly before the other's has arrived.
func TestTheLaterEndStaysIfBothHostsHaveWaited(t *testing.T) {
	for round := range 40 {
		t.Run(fmt.Sprint(round), func(t *testing.T) {
			n, ends := newNetwork(t), []time.Time{{}, time.Now().Add(time.Hour)}
			a := n.host("a", func(s *decision.Store) error { return s.Revoke("alice", ends[round%2], "") })
			b := n.host("b", func(s *decision.Store) error { return s.Revoke("alice", ends[1-round%2], "") })
			a.await("both hosts to agree on the revocation without an end", func() bool {
				i := a.decisionAbout("alice")
				return len(a.store.Snapshot().Pending)+len(b.store.Snapshot().Pending) == 0 &&
					i == b.decisionAbout("alice") && i.On && i.Until.IsZero()
			})
		})
	}
}
