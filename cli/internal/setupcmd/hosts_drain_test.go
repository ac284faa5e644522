package setupcmd

import (
	"context"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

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
