package peering

import (
	"context"
	"errors"
	"slices"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

func TestDecisionsReachTheOtherHosts(t *testing.T) {
	n := newNetwork(t)
	a := n.host("a", func(s *decision.Store) error { return s.Revoke("alice", time.Time{}, "stolen") })
	b := n.host("b")
	b.await("the revocation from before gossip", func() bool { _, revoked := b.store.Revocations()["alice"]; return revoked })

	key := a.cluster.Keys()[server]
	a.decide(func() error { return a.store.Drain("a", server, true, key) })
	b.await("the drain, in b's own cluster", func() bool { return b.store.IsDrained("b", server) })
	before := b.store.Snapshot()
	a.decide(func() error { return errors.Join(a.store.Drain("a", server, false, key), a.store.Unrevoke("alice")) })
	b.await("both end", func() bool { return !b.store.IsDrained("b", server) && len(b.store.Revocations()) == 0 })

	for _, c := range b.store.Snapshot().Since(before, time.Now()) {
		b.LogChange(c)
		a.LogChange(c) // its own
	}
	if lines := b.logs.FilterMessage("applied a decision of another host"); lines.Len() != 2 || lines.FilterField(zap.String("by", "a")).Len() != 2 {
		t.Errorf("b's log: %v, want a line about each decision of a", lines.All())
	}
	if lines := a.logs.FilterMessage("applied a decision of another host").All(); len(lines) != 0 {
		t.Errorf("a's log: %v", lines)
	}
}

// TestAGrantOfARevokedClientEndsOnAllHosts, also if it is made where nobody knows of the
// revocation yet: lifting that does not bring it back.
func TestAGrantOfARevokedClientEndsOnAllHosts(t *testing.T) {
	n := newNetwork(t)
	a, b := n.host("a"), n.host("b")
	knows := func(h *host, kind gossip.DecisionKind, on bool) func() bool {
		return func() bool {
			return slices.ContainsFunc(h.store.Snapshot().Mesh, func(i gossip.Decision) bool { return i.Kind == kind && i.On == on })
		}
	}
	a.decide(func() error { return a.store.Revoke("alice", time.Time{}, "stolen") })
	b.await("the revocation", knows(b, gossip.Revoke, true))
	b.decide(func() error {
		b.store.Request(gossip.Decision{
			Kind: gossip.Grant, Target: gossip.GrantID("alice", "prod", "all"), Name: "alice", On: true,
			Request: "1", At: time.Now(), Until: time.Now().Add(time.Hour),
		})
		return nil
	})
	for _, h := range []*host{a, b} {
		h.await("the end of the grant", knows(h, gossip.Grant, false))
	}
	a.decide(func() error { return a.store.Unrevoke("alice") })
	for _, h := range []*host{a, b} {
		h.await("the end of the revocation", knows(h, gossip.Revoke, false))
		if knows(h, gossip.Grant, true)() || len(h.store.Snapshot().Pending) > 0 {
			t.Errorf("%s has the grant again: %+v", h.Name(), h.store.Snapshot())
		}
	}
}

func TestTheStatusShowsThePeers(t *testing.T) {
	n := newNetwork(t)
	a, b := n.host("a"), n.host("b")
	a.await("b is there, with its load", func() bool {
		p := a.peer("b")
		return p.State == admin.PeerAlive && p.Version == "v0-b" && p.Load != nil && p.Load.InFlight == 3 && p.Load.Streams == 2
	})
	b.Observe(b.cluster.Keys()[server])
	a.await("what b sees of the server, as a calls it", func() bool {
		return slices.ContainsFunc(a.peer("b").Observations, func(o admin.ObservationStatus) bool {
			return o.Cluster == "a" && o.Upstream == server && o.State == "SUSPECT"
		})
	})
	b.Know(nil, nil)
	a.await("b no longer has the server", func() bool { return len(a.peer("b").Observations) == 0 })

	b.AnnounceLeave()
	a.awaitEvent(admin.EventPeer, "peer b ("+a.peer("b").Address+") has left")
	ctx, cancel := context.WithTimeout(t.Context(), LeaveTimeout)
	defer cancel()
	b.Leave(ctx)
	a.await("b has left", func() bool { return a.peer("b").State == admin.PeerLeft })
}

func TestSeveralClustersWithOneServerShowItsWorstState(t *testing.T) {
	ready := gossip.Observation{State: gossip.StateReady, Breaker: "closed"}
	for name, worst := range map[string]gossip.Observation{
		"state":   {State: gossip.StateDown, Breaker: "closed"},
		"breaker": {State: gossip.StateReady, Breaker: "open"},
	} {
		if !worse(worst, ready) || worse(ready, worst) || worse(worst, worst) {
			t.Errorf("by its %s, %+v is not worse than %+v", name, worst, ready)
		}
	}
}

func TestIsolationIsReported(t *testing.T) {
	h := newNetwork(t).host("a")
	named := h.known.Load().named([]string{h.cluster.Keys()[server], "0000000000000009"})
	if !slices.Equal(named, []string{server + " of cluster a"}) {
		t.Errorf("upstreams %v", named)
	}
	h.reportIsolation(named)
	h.awaitEvent(admin.EventIsolated, isolatedReason(named))
	h.reportIsolation(nil)
	h.awaitEvent(admin.EventIsolated, "this host again reaches the same API servers as most of its peers")
}

func TestReloadsOfTheGossipSection(t *testing.T) {
	n := newNetwork(t)
	h := n.host("a")
	if err := h.Reload(n.config("a"), false); err != nil {
		t.Errorf("the same section: %v", err)
	}
	if err := h.Reload(gossip.Config{}, false); !errors.Is(err, errGossipSection) {
		t.Errorf("no section any more: %v", err)
	}
	if err := h.Reload(n.config("b"), false); err == nil {
		t.Error("another name of this host: no error")
	}
	var off Mesh
	if err := off.Reload(gossip.Config{}, false); err != nil {
		t.Errorf("still no section: %v", err)
	}
	if err := off.Reload(n.config("a"), false); !errors.Is(err, errGossipSection) {
		t.Errorf("a new section: %v", err)
	}
}

// What a daemon calls whether or not gossip is configured.
func TestWithoutGossipNothingHappens(t *testing.T) {
	off, err := New(gossip.Config{}, Options{})
	if err != nil || off.Enabled() {
		t.Fatalf("%v, %v", off, err)
	}
	if err := errors.Join(off.Start(t.Context()), off.Exchange()); err != nil {
		t.Error(err)
	}
	off.Run(t.Context(), nil)
	off.Know(nil, nil)
	off.Follow()
	off.Observe("")
	off.ObserveAll()
	off.Describe()
	off.LogChange(decision.Change{By: "b"})
	off.AnnounceLeave()
	off.Leave(t.Context())
	off.Stop()
	if s := off.Status(); s.Node != "" || len(s.Peers) != 0 {
		t.Errorf("status %+v", s)
	}
	if _, err := New(gossip.Config{BindAddress: "127.0.0.1:0"}, Options{Log: zap.NewNop()}); err == nil {
		t.Error("a section without a key: no error")
	}
}

func TestUnsentDecisionsAreLoggedWhenTheirNumberChanges(t *testing.T) {
	h := newNetwork(t).host("a")
	h.deciding.Lock()
	defer h.deciding.Unlock()
	for _, client := range []string{"alice", "alice", "bob"} {
		if err := h.store.Revoke(client, time.Time{}, ""); err != nil {
			t.Fatal(err)
		}
		h.LogUnsent(ErrNotSent)
	}
	h.LogUnsent(nil)
	if n := h.logs.FilterMessage("decisions not yet sent to peers").Len(); n != 2 {
		t.Errorf("%d lines, want two", n)
	}
}
