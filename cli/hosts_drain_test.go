package cli

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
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

func TestADrainBesideAnotherHostHasNoWarning(t *testing.T) {
	status := admin.Status{
		DrainedSince: time.Now(), InFlight: admin.InFlightStatus{Upgrades: 2, Watches: 3, Logs: 1},
		Peers: []admin.PeerStatus{{Name: "a", Self: true, State: admin.PeerAlive}, {Name: "b", State: admin.PeerAlive}, {Name: "c", State: admin.PeerDead}},
	}
	if got := drainWarnings(admin.HostDrain{}, status); got != nil {
		t.Errorf("with another host: %q", got)
	}
}

func TestHostsDrainWaitsForTheLastShell(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ask := func(context.Context) (s admin.Status, _ error) {
			s.InFlight.Upgrades = 2 - int64(time.Since(began)/time.Minute)
			return s, nil
		}
		var out strings.Builder
		err := awaitSessions(t.Context(), &out, ask, admin.InFlightStatus{Upgrades: 2}, time.Hour)
		if err != nil || time.Since(began) != 2*time.Minute || strings.Count(out.String(), "\n") != 2 || !strings.HasSuffix(out.String(), "No exec session or port forward is open.\n") {
			t.Errorf("after %v: %v\n%s", time.Since(began), err, &out)
		}
	})
}
