package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestRelay(t *testing.T) {
	now := time.Now()
	later := now.AddDate(1, 0, 0)
	relayed := []admin.ClusterStatus{{Name: "prod", Upstreams: []admin.UpstreamStatus{{State: "DOWN"}, {State: "READY", Through: "b"}}}}
	for want, s := range map[string]admin.Status{
		"":                                   {},
		"ok relay;failed relay;":             {Relay: &admin.RelayStatus{Expires: later, Peers: []admin.RelayPeerStatus{{Name: "b"}, {Name: "c", Error: "refused"}}}},
		"ok relay;warning direct;":           {Relay: &admin.RelayStatus{Expires: later, Peers: []admin.RelayPeerStatus{{Name: "b"}}}, Clusters: relayed},
		"failed relay;warning relay;":        {Relay: &admin.RelayStatus{Expires: later, Error: "address already in use"}},
		"warning certificate;warning relay;": {Relay: &admin.RelayStatus{Expires: now.Add(time.Hour)}},
		"failed certificate;warning relay;":  {Relay: &admin.RelayStatus{Expires: now.Add(-time.Hour)}},
	} {
		got := ""
		for _, f := range relay(s, now) {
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
		if f := first(t, relay(s, time.Now()), "relay"); !strings.Contains(f.Text+f.Do, want) {
			t.Errorf("%+v, want %q", f, want)
		}
	}
}
