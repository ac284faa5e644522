package decision

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/gossip"
)

func TestChangesBetweenTwoStates(t *testing.T) {
	now := time.Now()
	drained := Drain{Cluster: "prod", Upstream: "10.0.0.2:6443", Key: secondKey}
	alice := Revocation{Client: "alice", Reason: "stolen"}
	by := func(kind gossip.IntentKind, target string) []gossip.Intent {
		return []gossip.Intent{{Kind: kind, Target: target, By: "b"}}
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

func TestWhatIsSentToThePeers(t *testing.T) {
	now := time.Now()
	alice := gossip.ClientID("alice")
	for name, c := range map[string]struct {
		pending, peers gossip.Intent
		want           []gossip.Intent
	}{
		"a revocation, whatever they decided": {
			gossip.Intent{Kind: gossip.Revoke, Target: alice, On: true, Counter: 1},
			gossip.Intent{Kind: gossip.Revoke, Target: alice, Counter: 5},
			[]gossip.Intent{{Kind: gossip.Revoke, Target: alice, On: true, Counter: 1}},
		},
		"a lift of the revocation that they have": {
			gossip.Intent{Kind: gossip.Revoke, Target: alice, Counter: 5},
			gossip.Intent{Kind: gossip.Revoke, Target: alice, On: true, Counter: 5},
			[]gossip.Intent{{Kind: gossip.Revoke, Target: alice, Counter: 5}},
		},
		"no lift of a later revocation": {
			gossip.Intent{Kind: gossip.Revoke, Target: alice, Counter: 4},
			gossip.Intent{Kind: gossip.Revoke, Target: alice, On: true, Counter: 5},
			nil,
		},
		"the end of a revocation that expired before it was sent": {
			gossip.Intent{Kind: gossip.Revoke, Target: alice, On: true, Until: now, Reason: "until noon", Counter: 5},
			gossip.Intent{Kind: gossip.Revoke, Target: alice, On: true, Counter: 5},
			[]gossip.Intent{{Kind: gossip.Revoke, Target: alice, Counter: 5}},
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := ToSend([]gossip.Intent{c.pending}, []gossip.Intent{c.peers}, now)
			if diff := cmp.Diff(c.want, got); diff != "" {
				t.Errorf("to send (-want +got):\n%s", diff)
			}
		})
	}
}
