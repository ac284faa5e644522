package decision

import (
	"path/filepath"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
)

func TestChangesBetweenTwoStates(t *testing.T) {
	now := time.Now()
	drained := Drain{Cluster: "prod", Upstream: "10.0.0.2:6443", Key: secondKey}
	alice := Revocation{Client: "alice", Reason: "stolen"}
	by := func(kind gossip.DecisionKind, target string) []gossip.Decision {
		return []gossip.Decision{{Kind: kind, Target: target, By: "b"}}
	}
	for name, c := range map[string]struct {
		before, after State
		want          []Change
	}{
		"nothing": {State{Drained: []Drain{drained}, Revoked: []Revocation{alice}}, State{Drained: []Drain{drained}, Revoked: []Revocation{alice}}, nil},
		"a drain and a revocation begin": {
			State{}, State{Drained: []Drain{drained}, Revoked: []Revocation{alice}},
			[]Change{
				{Kind: gossip.Drain, Cluster: "prod", Upstream: "10.0.0.2:6443", On: true},
				{Kind: gossip.Revoke, Client: "alice", On: true, Reason: "stolen"},
			},
		},
		"a peer ends a drain": {
			State{Drained: []Drain{drained}}, State{Mesh: by(gossip.Drain, secondKey)},
			[]Change{{Kind: gossip.Drain, Cluster: "prod", Upstream: "10.0.0.2:6443", By: "b"}},
		},
		"a peer lifts a revocation": {
			State{Revoked: []Revocation{alice}}, State{Mesh: by(gossip.Revoke, gossip.ClientID("alice"))},
			[]Change{{Kind: gossip.Revoke, Client: "alice", By: "b"}},
		},
		"a revocation gets another end": {
			State{Revoked: []Revocation{alice}}, State{Revoked: []Revocation{{Client: "alice", Reason: "until noon", Until: now}}},
			[]Change{{Kind: gossip.Revoke, Client: "alice", On: true, Reason: "until noon"}},
		},
		"a revocation expires": {State{Revoked: []Revocation{{Client: "alice", Until: now}}}, State{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			if diff := cmp.Diff(c.want, c.after.Since(c.before, now)); diff != "" {
				t.Errorf("changes (-want +got):\n%s", diff)
			}
		})
	}
}

func TestDecisionsThatAreSentToThePeers(t *testing.T) {
	now := time.Now()
	alice := gossip.ClientID("alice")
	for name, c := range map[string]struct {
		pending, peers gossip.Decision
		want           []gossip.Decision
	}{
		"a revocation, whatever they decided": {
			gossip.Decision{Kind: gossip.Revoke, Target: alice, On: true, Counter: 1},
			gossip.Decision{Kind: gossip.Revoke, Target: alice, Counter: 5},
			[]gossip.Decision{{Kind: gossip.Revoke, Target: alice, On: true, Counter: 1}},
		},
		"a lift of the revocation that they have": {
			gossip.Decision{Kind: gossip.Revoke, Target: alice, Counter: 5},
			gossip.Decision{Kind: gossip.Revoke, Target: alice, On: true, Counter: 5},
			[]gossip.Decision{{Kind: gossip.Revoke, Target: alice, Counter: 5}},
		},
		"no lift of a later revocation": {
			gossip.Decision{Kind: gossip.Revoke, Target: alice, Counter: 4},
			gossip.Decision{Kind: gossip.Revoke, Target: alice, On: true, Counter: 5},
			nil,
		},
		"the end of a revocation that expired before it was sent": {
			gossip.Decision{Kind: gossip.Revoke, Target: alice, On: true, Until: now, Reason: "until noon", Counter: 5},
			gossip.Decision{Kind: gossip.Revoke, Target: alice, On: true, Counter: 5},
			[]gossip.Decision{{Kind: gossip.Revoke, Target: alice, Counter: 5}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := ToSend([]gossip.Decision{c.pending}, []gossip.Decision{c.peers}, now)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("to send (-want +got):\n%s", diff)
			}
		})
	}
}

func TestARevocationThatWaitedShortensOnlyWhatItsHostHadSeen(t *testing.T) {
	now := time.Now().Truncate(time.Millisecond).UTC()
	hour, day, never := now.Add(time.Hour), now.Add(24*time.Hour), time.Time{}
	decided := func(on bool, until time.Time, counter uint64, at time.Duration) gossip.Decision {
		return gossip.Decision{
			Kind: gossip.Revoke, Target: gossip.ClientID("alice"), Name: "alice",
			On: on, Until: until, Reason: "theirs", By: "b", Counter: counter, At: now.Add(at),
		}
	}
	revoked, lifted := decided(true, never, 10, -time.Minute), decided(false, never, 11, -time.Second)
	for name, c := range map[string]struct {
		seen       []gossip.Decision
		own        time.Time
		peers      gossip.Decision
		sent       time.Duration // after now, by this host's clock
		want       time.Time
		wantReason string // "": nothing is sent
	}{
		"one without an end stays":         {nil, hour, revoked, 0, never, "theirs"},
		"a longer one stays":               {nil, hour, decided(true, day, 10, 0), 0, day, "theirs"},
		"a shorter one is extended":        {nil, day, decided(true, hour, 10, 0), 0, day, "own"},
		"a lift is outranked":              {nil, hour, lifted, 0, hour, "own"},
		"one that was seen is shortened":   {[]gossip.Decision{revoked}, hour, revoked, 0, hour, "own"},
		"one that was repeated stays":      {[]gossip.Decision{revoked}, hour, decided(true, never, 12, 0), 0, never, "theirs"},
		"this host's clock is slow":        {nil, hour, decided(true, never, 10, 48*time.Hour), 0, never, "theirs"},
		"a slow peer has reused a counter": {[]gossip.Decision{lifted}, hour, decided(true, never, 11, -48*time.Hour), 0, never, "theirs"},
		"the same, and it has expired":     {[]gossip.Decision{lifted}, hour, decided(true, never, 11, -48*time.Hour), 2 * time.Hour, never, ""},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state.json")
			s := openStore(t, path)
			s.Settle(c.seen, nil, known())
			must(t, s.Revoke("alice", c.own, "own"))
			got := ToSend(openStore(t, path).Snapshot().Pending, []gossip.Decision{c.peers}, now.Add(c.sent))
			if c.wantReason == "" && len(got) == 0 {
				return
			}
			if len(got) != 1 || !got[0].On || !got[0].Until.Equal(c.want) || got[0].Reason != c.wantReason {
				t.Errorf("sent: %+v, want a revocation until %v with the reason %q", got, c.want, c.wantReason)
			}
		})
	}
}
