package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestHostsDrainSaysWhatRemains(t *testing.T) {
	status := admin.Status{
		DrainedSince: time.Now(), InFlight: admin.InFlightStatus{Upgrades: 2, Watches: 3, Logs: 1},
		Peers: []admin.PeerStatus{{Name: "a", Self: true, State: admin.PeerAlive}, {Name: "b", State: admin.PeerAlive, Drained: true}, {Name: "c", State: admin.PeerDead}},
	}
	o := newOperated(t, status, nil)
	for command, want := range map[string]string{
		"hosts drain":            "still open: 2. Stopping the host would end them. Watches and followed logs: 4;",
		"hosts drain --wait=1ms": "still open after 1ms: 2. The host stays drained",
		"hosts drain --wait=-1s": "must not be negative",
		"hosts drain --wait=0":   "restart ends the drain\nwarning: this host knows no other that is alive and not drained",
		"hosts undrain":          "was not drained; nothing changed",
		"hosts list":             "alive,drained",
		"status":                 "this host was drained",
	} {
		r := o.execute(t, strings.Fields(command)...)
		if fails := command == "status" || strings.HasSuffix(command, "1ms") || strings.HasSuffix(command, "1s"); (r.code != 0) != fails || !strings.Contains(r.stdout+r.stderr, want) {
			t.Errorf("%s: %+v, want %q", command, r, want)
		}
	}
}
