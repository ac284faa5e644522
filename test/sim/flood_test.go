//go:build slow

package sim

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"sync"
	"time"
)

// The clients of other worlds ask too seldom to use up the retry budget.

// floodReads is enough for far more retries than the budget allows.
const floodReads = 200

// floodScenarioOf draws a calm world whose servers all answer a flood of reads with 503.
func floodScenarioOf(seed uint64, random *rand.Rand) scenario {
	s := scenario{
		Seed: seed, Single: true, Relays: 1, Servers: 2 + random.IntN(3), Attempts: 2 + random.IntN(2), Calm: true,
		Clients: []role{{Does: "flood"}},
	}
	for n := range s.Servers {
		s.Events = append(s.Events, event{For: span(5 * time.Second), What: "the server cannot read", Who: n})
	}
	return s
}

// flood sends its reads at once, when the servers have begun to fail.
func (c *customer) flood() {
	time.Sleep(time.Second)
	connections := make([]*customer, floodReads)
	var all sync.WaitGroup
	for n := range connections {
		one := c.newConnection(0, fmt.Sprintf("%s.%d.", c.name, n))
		connections[n] = one
		all.Go(func() {
			if a := one.ask(context.Background(), http.MethodGet, collection+"/any", ""); a.code != http.StatusServiceUnavailable {
				one.finding("simulation", "%s got %d %v, not the servers' 503", one.label, a.code, a.err)
			}
		})
	}
	all.Wait()
	c.merge(connections)
}
