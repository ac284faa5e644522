package configdiff

import (
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
)

func TestDifferencesBetweenHosts(t *testing.T) {
	now := time.Now()
	sections := []string{"clients", "policies"}
	for name, c := range map[string]struct {
		peer admin.PeerStatus
		want string
	}{
		"the same configuration, on an earlier release": {admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "1"}, ""},
		"a peer that has not described itself yet":      {admin.PeerStatus{State: admin.PeerAlive}, ""},
		"a peer that is gone":                           {admin.PeerStatus{State: admin.PeerLeft, ConfigHash: "2"}, ""},
		"another configuration, on an earlier release": {
			admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "2"},
			"b has a different configuration; it does not say in which section",
		},
		"the peer changed last": {
			admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "2", ConfigDiffersIn: sections, ConfigChangedAt: now.Add(-time.Minute)},
			"b has a different configuration in clients, policies; b changed last, 60s ago",
		},
		"this host changed last": {
			admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "2", ConfigDiffersIn: sections, ConfigChangedAt: now.Add(-2 * time.Hour)},
			"b has a different configuration in clients, policies; a (this host) changed last, 60m ago",
		},
		"another cluster under one name": {
			admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "1", ConfigDiffersIn: []string{"cluster prod"}},
			"b has a different configuration in cluster prod: the hosts serve different clusters as prod. After kuberelay clusters add --replace, each other host needs an update (docs/clusters.md#reconnect-a-rebuilt-or-moved-cluster)",
		},
		"another CA": {
			admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "2", ConfigDiffersIn: []string{caSection}},
			"b has a different configuration in " + caSection + ": the hosts trust different certificates. " +
				"After kuberelay renew --new-authority, each other host needs an update (docs/certificates.md#rotate-a-compromised-ca)",
		},
		"the peer's time is unknown": {
			admin.PeerStatus{State: admin.PeerAlive, ConfigHash: "2", ConfigDiffersIn: sections},
			"b has a different configuration in clients, policies",
		},
	} {
		c.peer.Name = "b"
		s := admin.Status{Node: "a", Config: &admin.ConfigStatus{Hash: "1", ChangedAt: now.Add(-time.Hour)}, Peers: []admin.PeerStatus{c.peer}}
		if got := FromPeer(s, c.peer, now); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestOtherClustersAreFoundInTheStatusOfEitherRelease(t *testing.T) {
	hashed := func(hash string) gossip.Configuration {
		return gossip.Configuration{Sections: map[string]string{"clusters": hash}, Clusters: map[string]string{"prod": hash}}
	}
	parts := hashed("1").Differing(hashed("2"))
	if want := []string{"clusters", "cluster prod"}; !slices.Equal(parts, want) {
		t.Errorf("the status has %q, want %q", parts, want)
	}
	for _, p := range []admin.PeerStatus{{ConfigDiffersIn: parts}, {OtherClusters: hashed("1").OtherClusters(hashed("2"))}} {
		if got := OtherClusters(p); !slices.Equal(got, []string{"prod"}) {
			t.Errorf("%+v: got %q, want prod", p, got)
		}
	}
}
