package doctor

import (
	"fmt"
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
