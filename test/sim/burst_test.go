//go:build slow

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"time"
)

// Rule: no read fails while another server is healthy, however many reads are in flight at one that dies.

const (
	readsSurvive = "no read fails while another server is well"
	// diesAfter is when the server with the burst dies. It has responded to none of the reads by then.
	diesAfter = 900 * time.Millisecond
)

// The troubles that kill the server or host with the burst.
const (
	busyServerCrashes = "the busy server has crashed"
	busyServerFreezes = "the busy server stands still"
	busyHostIsKilled  = "the busy host is killed"
	busyHostIsCutOff  = "the busy host is unreachable"
)

// burstScenarioOf draws a world in which one server or host dies under a burst.
func burstScenarioOf(seed uint64, random *rand.Rand) scenario {
	death := []string{busyServerCrashes, busyServerFreezes, busyHostIsKilled, busyHostIsCutOff}[random.IntN(4)]
	s := burstScenario(death, 1000>>random.IntN(5), random.IntN(2) == 0)
	s.Seed, s.Servers, s.Attempts = seed, 2+random.IntN(3), 2+random.IntN(2)
	return s
}

// burstScenario is a calm world with a burst of reads and one death. With hosts, the client has a
// proxy in front of two of them. That is always so if a host is to die.
func burstScenario(death string, reads int, hosts bool) scenario {
	hosts = hosts || death == busyHostIsKilled || death == busyHostIsCutOff
	s := scenario{
		Single: !hosts, Relays: 1, Servers: 2, Attempts: 3, Calm: true,
		Clients: []role{{Does: "burst", Reads: reads, Proxy: hosts}},
		Events:  []event{{At: span(diesAfter), For: span(badTime), What: death}},
	}
	if hosts {
		s.Relays = 2
	}
	return s
}

func (s scenario) hasBurst() bool {
	return slices.ContainsFunc(s.Clients, func(c role) bool { return c.Reads > 0 })
}

// atBusy returns a trouble for the server or host that has the most reads in flight when the trouble begins.
func atBusy(set func(s *apiServer, r *relay, on bool)) trouble {
	return everywhere(scenario.hasBurst, func(w *world, on bool) {
		if on {
			w.busy = w.ledger.busiest()
		}
		if w.busy == nil {
			w.finding("simulation", "no server holds a read of the burst")
			return
		}
		set(w.servers[w.busy.server], w.relays[w.busy.relay], on)
	})
}

// busiest finds the pair of relay and server with the most open attempts, and returns one of those attempts.
func (l *ledger) busiest() (busy *attempt) {
	l.mu.Lock()
	defer l.mu.Unlock()
	open, most := map[[2]int]int{}, 0
	for _, attempts := range l.requests {
		for _, a := range attempts {
			if way := [2]int{a.relay, a.server}; a.over == 0 {
				if open[way]++; open[way] > most {
					busy, most = a, open[way]
				}
			}
		}
	}
	return busy
}

// burst sends all its reads at once, as a controller does when it starts.
func (c *customer) burst() {
	connections := make([]*customer, c.roleOf(c.name+"/").Reads)
	var all sync.WaitGroup
	for n := range connections {
		one := c.newConnection(0, fmt.Sprintf("%s.%d.", c.name, n))
		connections[n] = one
		all.Go(func() {
			if a := one.ask(context.Background(), http.MethodGet, longList, ""); a.code == http.StatusOK && a.err == nil {
				one.done++
			} else {
				one.finding(readsSurvive, "%s, one of %d reads, got %d %v", one.label, len(connections), a.code, a.err)
			}
		})
	}
	all.Wait()
	c.merge(connections)
}
