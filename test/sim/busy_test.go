//go:build slow

package sim

import (
	"math/rand/v2"
	"net/http"
	"slices"
	"time"
)

// serverIsBusy delays some probes until just before their timeout. The checker of own traffic
// then finds a long list that is sent twice.
const serverIsBusy = "the server is busy"

// busyScenarioOf draws a world in which hosts with a relay ask a busy server for long lists.
func busyScenarioOf(seed uint64, random *rand.Rand) scenario {
	return scenario{
		Seed: seed, Relays: 2 + random.IntN(2), Servers: 1, Attempts: 3, Relaying: true, Calm: true,
		Clients: slices.Repeat([]role{{Does: "list"}}, 3+random.IntN(3)),
		Events:  []event{{For: span(badTime), What: serverIsBusy}},
	}
}

// delayProbe holds up one probe in three while the server is busy. It leaves time for a packet that
// has to be sent again in each direction.
func (s *apiServer) delayProbe(r *http.Request) {
	if s.overworked.Load() && isHealthCheck(r) && s.draw("busy") < 1.0/3 {
		time.Sleep(1300 * time.Millisecond)
	}
}
