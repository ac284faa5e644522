package peering

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

func (h *host) addToRecord(name string, words revocable.Record) {
	h.store.AddToRecords(map[string]revocable.Record{name: words})
	h.exchange()
}

// sentRecord returns the record that the host gossips.
func (h *host) sentRecord(name string) revocable.Record {
	sent := h.decisions.gossip.Export()
	return sent[slices.IndexFunc(sent, func(i gossip.Decision) bool { return i.Name == name })].Covers
}

func TestTheRecordsThatTwoHostsFillInAtOnceAreMerged(t *testing.T) {
	n := newNetwork(t)
	old := saved([]gossip.Decision{unnamed("alice", true, 1)})
	fill := func(words revocable.Record) func(*decision.Store) error {
		return func(s *decision.Store) error {
			s.Settle(s.Snapshot().Mesh, nil, &decision.Known{Clients: map[string]string{gossip.ClientID("alice"): "alice"}})
			s.AddToRecords(map[string]revocable.Record{"alice": words})
			return nil
		}
	}
	a := n.host("a", old, fill("token:0000000a complete"))
	b := n.host("b", old, fill("token:0000000b complete"))
	late := n.host("late")
	for _, h := range []*host{a, b, late} {
		h.await("both tokens", func() bool { return len(h.store.RecordOf("alice").Entries()) == 2 })
	}
}

func TestARecordNeverOutranksALift(t *testing.T) {
	n := newNetwork(t)
	a := n.host("a", saved([]gossip.Decision{unnamed("alice", true, 1)}))
	a.addToRecord("alice", "token:0000000a complete")
	if a.sentRecord("alice") == "" {
		t.Fatal("the record is not sent")
	}
	b := n.host("b", saved([]gossip.Decision{unnamed("alice", false, 2)}))
	for _, h := range []*host{a, b} {
		h.await("the lift", func() bool { return h.joined.Load() && len(h.store.Revocations()) == 0 })
	}
}

func TestAnOversizedRecordCostsNeitherTheRevocationNorItsReason(t *testing.T) {
	n := newNetwork(t)
	a, b := n.host("a"), n.host("b")
	var record revocable.Record
	for i := range 1000 {
		record = record.With(revocable.Entry{Source: revocable.FromToken, Name: fmt.Sprintf("%08x", i)})
	}
	reason := strings.Repeat("r", 256)
	a.decide(func() error {
		return a.store.RevokeAll([]decision.Revocation{{Client: "alice", Reason: reason, Covers: record.Completed()}})
	})
	b.await("the revocation", func() bool { return len(b.store.Revocations()) == 1 })
	got := b.store.Snapshot().Revoked[0]
	sent := len(got.Covers.Entries())
	if got.Reason != reason || sent == 0 || got.Covers.IsComplete() {
		t.Errorf("the peer has %+v", got)
	}
	if kept, unshared := len(a.store.RecordOf("alice").Entries()), a.store.Snapshot().Unshared("alice"); kept != 1000 || unshared != 1000-sent {
		t.Errorf("%d entries are kept, %d were sent, and %d count as unshared", kept, sent, unshared)
	}
}
