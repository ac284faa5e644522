package doctor

import (
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestWhyAHostIsAlone(t *testing.T) {
	self := admin.PeerStatus{Name: "a", Self: true, State: admin.PeerAlive}
	absent := func(state, cause string) admin.Status {
		s := admin.Status{Peers: []admin.PeerStatus{self}, Relay: &admin.RelayStatus{}, AbsentPeers: []admin.AbsentPeer{{Name: "b", Cause: cause, Reason: "why", Remedy: "remedy"}}}
		if state != "" {
			s.Peers = append(s.Peers, admin.PeerStatus{Name: "b", State: state})
		}
		return s
	}
	for name, c := range map[string]struct {
		status   admin.Status
		want, do string
	}{
		"a peer has another key":         {absent(admin.PeerLeft, "key"), "failed gossip of peer b\n", "remedy"},
		"a peer was stopped":             {absent(admin.PeerLeft, "left"), "warning gossip of peer b\n", "remedy"},
		"a peer has died":                {absent(admin.PeerDead, "silent"), "failed gossip of peer b\n", "remedy"},
		"a peer is not set up yet":       {absent("", "closed-port"), "warning gossip of peer b\n", "remedy"},
		"gossip does not run":            {admin.Status{GossipError: "why", GossipRemedy: "remedy", Relay: &admin.RelayStatus{}}, "failed gossip of gossip\n", "remedy"},
		"this host was removed":          {admin.Status{Peers: []admin.PeerStatus{{Name: "a", Self: true, State: admin.PeerRemoved}}}, "failed gossip of gossip\n", "stop it (docs/hosts.md#remove-a-host), or take it back: run kuberelay hosts remove --undo a"},
		"another host has the same name": {admin.Status{Peers: []admin.PeerStatus{{Name: "a", Self: true, State: admin.PeerAlive, NameConflict: "b:1"}}}, "failed name of gossip\n", "stop one of them, or give it another gossip.nodeName and restart it"},
	} {
		found := checked(t, new(doctor).statusFindings(c.status))
		if got := short(found); got != c.want || found[0].Do != c.do {
			t.Errorf("%s: %+v, want %q and %q", name, found, c.want, c.do)
		}
	}
}

func TestTwoClustersUnderOneNameAreAFailure(t *testing.T) {
	peer := admin.PeerStatus{Name: "b", State: admin.PeerAlive, ConfigHash: "1", ConfigDiffersIn: []string{"cluster prod"}}
	found := new(doctor).statusFindings(admin.Status{Config: &admin.ConfigStatus{Hash: "1"}, Peers: []admin.PeerStatus{peer}})
	if got, want := short(checked(t, found)), "ok gossip of peer b\nfailed same-cluster of peer b\n"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}
