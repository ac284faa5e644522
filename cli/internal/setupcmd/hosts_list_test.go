package setupcmd

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestHostsTable(t *testing.T) {
	now := time.Now()
	got := hostsTable(admin.Status{
		Listeners: []admin.ListenerStatus{{AdvertiseURL: "https://a"}},
		Peers: []admin.PeerStatus{
			{Name: "a", Self: true, State: admin.PeerAlive, Version: "v1", Address: "10.1.0.1:7946", KeyIDs: []string{"old", "new"}},
			{Name: "b", State: admin.PeerAlive, Version: "v1", Address: "10.1.0.2:7946", KeyIDs: []string{"old"}, ClockOffsetSeconds: -600, LastHeard: now},
			{Name: "c", State: admin.PeerRemoved, Services: map[string]string{"kubectl": "https://c"}},
		},
		RemovedHosts: []admin.RemovedHost{{Name: "c"}, {Name: "d", URLs: []string{"https://d"}}},
	}, now)
	want := `NOTICE: the clock of peer b is 10m0s behind this host's
  → synchronise both clocks with NTP (see timedatectl): grants and timed revocations depend on the time
NOTICE: the gossip key new is missing on b
  → run kuberelay hosts update, or copy the key's file there and reload
NOTICE: host c was removed from the installation, but still runs
  → stop it (docs/hosts.md#remove-a-host), or take it back: run kuberelay hosts remove --undo c

HOST           STATE     HEARD   VERSION   ADDRESS         KEYS      URL
a (this one)   alive     -       v1        10.1.0.1:7946   old,new   https://a
b              alive     0s      v1        10.1.0.2:7946   old       -
c              removed   -       -         -               -         https://c
d              removed   -       -         -               -         https://d
`
	if got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}
