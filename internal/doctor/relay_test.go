package doctor

import (
	"fmt"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestRelay(t *testing.T) {
	relayed := []admin.ClusterStatus{{Name: "prod", Ready: true, Upstreams: []admin.UpstreamStatus{{State: "DOWN"}, {State: "READY", Through: "b"}}}}
	for want, s := range map[string]admin.Status{
		"":                       {},
		"ok relay;failed relay;": {Relay: &admin.RelayStatus{Peers: []admin.RelayPeerStatus{{Name: "b"}, {Name: "c", Error: "refused"}}}},
		"ok relay;warning upstreams;warning direct;": {Relay: &admin.RelayStatus{Peers: []admin.RelayPeerStatus{{Name: "b"}}}, Clusters: relayed},
		"failed relay;warning relay;":                {Relay: &admin.RelayStatus{Error: "address already in use"}, Peers: []admin.PeerStatus{{State: admin.PeerLeft}}},
	} {
		got := ""
		for _, f := range new(doctor).statusFindings(s) {
			got += fmt.Sprintf("%s %s;", f.Verdict, f.Check)
		}
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestRelayAdviceFitsTheCause(t *testing.T) {
	self := admin.PeerStatus{Self: true, State: admin.PeerAlive}
	for want, c := range map[string]struct {
		peer   string
		checks []admin.RelayPeerStatus
	}{
		"no peer is alive":    {admin.PeerDead, nil},
		"set gossip.relay":    {admin.PeerAlive, nil},
		"gossip.allowedCIDRs": {admin.PeerAlive, []admin.RelayPeerStatus{{Name: "b", Error: "connection reset by peer"}}},
	} {
		s := admin.Status{Peers: []admin.PeerStatus{self, {Name: "b", State: c.peer}}, Relay: &admin.RelayStatus{Peers: c.checks}}
		if f := first(t, new(doctor).statusFindings(s), "relay"); !strings.Contains(f.Text+f.Do, want) {
			t.Errorf("%+v, want %q", f, want)
		}
	}
}
