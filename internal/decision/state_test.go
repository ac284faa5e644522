package decision

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
)

const (
	firstKey  = "0000000000000001"
	secondKey = "0000000000000002"
)

// known has two clusters that share a server, one of them with a second server, and
// the client alice.
func known() *Known {
	return &Known{
		Upstreams: map[string][]Upstream{
			firstKey:  {{"prod", "10.0.0.1:6443"}, {"same", "10.0.0.1:6443"}},
			secondKey: {{"prod", "10.0.0.2:6443"}},
		},
		Clients: map[string]string{gossip.ClientID("alice"): "alice"},
	}
}

func TestDecisionsTakeEffect(t *testing.T) {
	hour := time.Now().Add(time.Hour)
	revoke := func(client string, on bool, until time.Time) gossip.Decision {
		return gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID(client), On: on, Until: until}
	}
	drain := func(key string, on bool) gossip.Decision {
		return gossip.Decision{Kind: gossip.Drain, Target: key, On: on}
	}
	for name, c := range map[string]struct {
		before  State
		drained []string // cluster/upstream
		revoked map[string]time.Time
	}{
		"a drain applies in each cluster of the server": {
			before:  State{Mesh: []gossip.Decision{drain(firstKey, true), drain(secondKey, false)}},
			drained: []string{"prod/10.0.0.1:6443", "same/10.0.0.1:6443"},
		},
		"an undrain finds a server that is no longer configured": {
			before: State{
				Drained: []Drain{{Cluster: "prod", Upstream: "10.0.0.9:6443", Key: "0000000000000009"}, {Cluster: "prod", Upstream: "10.0.0.8:6443"}},
				Mesh:    []gossip.Decision{drain("0000000000000009", false)},
			},
			drained: []string{"prod/10.0.0.8:6443"},
		},
		"a drain outlasts a change of the server's CA": {
			before: State{
				Drained: []Drain{{Cluster: "prod", Upstream: "10.0.0.2:6443", Key: "0000000000000009"}},
				Mesh:    []gossip.Decision{drain("0000000000000009", true)},
			},
			drained: []string{"prod/10.0.0.2:6443"},
		},
		"a lift applies to a client that is not configured": {
			before: State{Revoked: []Revocation{{Client: "late"}, {Client: "other"}}, Mesh: []gossip.Decision{revoke("late", false, time.Time{})}},
			revoked: map[string]time.Time{
				"other": {},
			},
		},
		"a revocation waits for its client to be configured": {
			before:  State{Mesh: []gossip.Decision{revoke("alice", true, hour), revoke("late", true, time.Time{})}},
			revoked: map[string]time.Time{"alice": hour},
		},
		"a revocation gets another end": {
			before:  State{Revoked: []Revocation{{Client: "alice"}}, Mesh: []gossip.Decision{revoke("alice", true, hour)}},
			revoked: map[string]time.Time{"alice": hour},
		},
		"an expired revocation ends": {
			before: State{Revoked: []Revocation{{Client: "alice"}}, Mesh: []gossip.Decision{revoke("alice", true, time.Now().Add(-time.Minute))}},
		},
		"a pending decision replaces what the peers know": {
			before: State{
				Revoked: []Revocation{{Client: "alice"}}, Mesh: []gossip.Decision{revoke("alice", true, hour), drain(secondKey, true)},
				Pending: []gossip.Decision{revoke("alice", true, time.Time{}), drain(secondKey, false)},
			},
			revoked: map[string]time.Time{"alice": {}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			after := c.before.clone()
			after.follow(known(), time.Now())
			var drains []string
			for _, d := range after.Drained {
				drains = append(drains, d.Cluster+"/"+d.Upstream)
			}
			var revoked map[string]time.Time
			for _, r := range after.Revoked {
				if revoked == nil {
					revoked = make(map[string]time.Time)
				}
				revoked[r.Client] = r.Until
			}
			if diff := cmp.Diff(c.drained, drains); diff != "" {
				t.Errorf("drained (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(c.revoked, revoked); diff != "" {
				t.Errorf("revoked (-want +got):\n%s", diff)
			}
			again := after.clone()
			again.follow(known(), time.Now())
			if !again.equal(after) {
				t.Errorf("applied twice, the result changes: %+v, first %+v", again, after)
			}
		})
	}
}

// A lift tells by the reasons which names were revoked together, so all hosts need the same ones.
func TestARepeatedRevocationOfAPeerReplacesTheReason(t *testing.T) {
	s := State{
		Revoked: []Revocation{{Client: "alice", Reason: "on leave"}},
		Mesh:    []gossip.Decision{Revocation{Client: "alice"}.decision()},
	}
	s.follow(known(), time.Now())
	if diff := cmp.Diff([]Revocation{{Client: "alice"}}, s.Revoked); diff != "" {
		t.Error(diff)
	}
}

func TestUnsentDecisionsAreSaved(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	i := openStore(t, path)
	i.Settle([]gossip.Decision{{Kind: gossip.Drain, Target: firstKey, On: true, By: "a", Counter: 7}}, nil, known())
	for _, err := range []error{
		i.Drain("prod", "10.0.0.1:6443", false, firstKey),
		i.Drain("prod", "10.0.0.2:6443", true, secondKey),
		i.Drain("prod", "10.0.0.2:6443", false, secondKey), // no peer knew of it
		i.Revoke("alice", time.Time{}, "stolen"),
		i.Revoke("bob", time.Now().Add(-time.Second), ""), // expired
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	want := []gossip.Decision{
		{Kind: gossip.Drain, Target: firstKey, Counter: 7},
		{Kind: gossip.Revoke, Target: gossip.ClientID("alice"), Name: "alice", On: true, Reason: "stolen"},
	}
	if diff := cmp.Diff(want, openStore(t, path).state.Pending); diff != "" {
		t.Errorf("pending after a restart (-want +got):\n%s", diff)
	}
}

func TestDecisionsFromBeforeGossipAreQueued(t *testing.T) {
	s := State{
		Drained: []Drain{{Cluster: "prod", Upstream: "10.0.0.2:6443"}},
		Revoked: []Revocation{{Client: "alice"}, {Client: "bob"}},
		Mesh:    []gossip.Decision{{Kind: gossip.Revoke, Target: gossip.ClientID("bob"), On: true, Counter: 1}},
	}
	s.follow(known(), time.Now())
	s.queueUnsent()
	want := []gossip.Decision{
		{Kind: gossip.Revoke, Target: gossip.ClientID("alice"), Name: "alice", On: true},
		{Kind: gossip.Drain, Target: secondKey, On: true},
	}
	if diff := cmp.Diff(want, s.Pending); diff != "" {
		t.Errorf("pending (-want +got):\n%s", diff)
	}
}

// Decisions that arrive together are one write, which is retried until it
// succeeds.
func TestDecisionsOfPeersAreSaved(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		directory := filepath.Join(t.TempDir(), "late")
		path := filepath.Join(directory, "state.json")
		i := openStore(t, path)
		if err := i.Revoke("alice", time.Time{}, ""); !errors.Is(err, ErrNotSaved) {
			t.Fatalf("error %v, want one about the file", err)
		}
		var mesh []gossip.Decision
		for n := range 100 {
			mesh = append(mesh, gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("alice"), By: "b", Counter: uint64(n + 1)})
			i.Settle(mesh[n:], nil, known())
		}
		if len(i.Revocations()) != 0 {
			t.Error("a peer's lift does not take effect while the file cannot be written")
		}
		ctx, cancel := context.WithCancel(t.Context())
		var writing sync.WaitGroup
		writing.Go(func() { i.Run(ctx) })
		defer writing.Wait()
		defer cancel()
		synctest.Wait() // the write has failed
		if err := os.Mkdir(directory, 0o700); err != nil {
			t.Fatal(err)
		}
		if _, err := i.Keep(); err != nil {
			t.Fatal(err)
		}
		again := openStore(t, path)
		if got := again.Snapshot().Mesh; len(got) != 1 || got[0].Counter != 100 || len(again.Revocations()) != 0 {
			t.Errorf("the file has %+v", again.state)
		}
		before, err := os.Stat(path)
		if err != nil {
			t.Fatal(err)
		}
		if restored, err := i.Keep(); restored || err != nil {
			t.Errorf("Keep() = %v, %v", restored, err)
		}
		if after, err := os.Stat(path); err != nil || !os.SameFile(before, after) {
			t.Errorf("the unchanged state was written again (%v)", err)
		}
	})
}

func TestNoFileIsWrittenThatIsTooLargeToRead(t *testing.T) {
	s := openStore(t, filepath.Join(t.TempDir(), "state.json"))
	s.limit = 1000
	if err := s.Revoke("alice", time.Time{}, strings.Repeat("a", 1000)); !errors.Is(err, ErrNotSaved) || !strings.Contains(err.Error(), "too many decisions") {
		t.Errorf("error %v", err)
	}
	if err := s.Revoke("alice", time.Time{}, "stolen"); err != nil {
		t.Errorf("with a shorter reason: %v", err)
	}
}
