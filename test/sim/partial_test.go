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

// Rule: while servers are ready but fail one tenant's requests, no write arrives twice, and no other client's
// request fails.

// Where the tenant's requests fail.
const (
	failsAtOne    = "one server fails the tenant"
	failsAtAll    = "all servers fail the tenant"
	failsAtRandom = "servers fail the tenant at random"
)

var (
	partialFailures = []string{failsAtOne, failsAtAll, failsAtRandom}
	// tenantPaths are a built-in resource, whose rescued reads open breakers, and a custom one.
	tenantPaths = []string{"/api/v1/namespaces/tenant/secrets", "/apis/example.com/v1/namespaces/tenant/widgets"}
)

// tenantAPIServices says that no aggregated API server serves the custom resource.
const tenantAPIServices = `{"kind":"APIServiceList","items":[{"spec":{"group":"example.com","version":"v1"}}]}`

// partialFailure is the API servers' side of the tenant's requests.
type partialFailure struct {
	mu     sync.Mutex // guards the rest
	where  string     // one of partialFailures, or ""
	server *apiServer // for failsAtOne: the first that the tenant has used since
	errors int
	writes []string
}

// failsTenant is not among the troubles that are drawn at random, because it needs a tenant.
func failsTenant(where string) trouble {
	return harmless(everywhere(func(scenario) bool { return false }, func(w *world, on bool) {
		w.partial.mu.Lock()
		defer w.partial.mu.Unlock()
		if w.partial.where = ""; on {
			w.partial.where = where
		}
	}))
}

// addTenant adds a client whose requests fail for as long as faults happen.
func (s *scenario) addTenant(random *rand.Rand) {
	s.Clients = append(s.Clients, role{Does: "tenant"})
	s.Events = append(s.Events, event{For: span(badTime), What: partialFailures[random.IntN(len(partialFailures))]})
}

// partialScenarioOf draws a calm world in which that is the only fault.
func partialScenarioOf(seed uint64, random *rand.Rand) scenario {
	s := scenario{
		Seed: seed, Relays: 1, Servers: 2 + random.IntN(3), Attempts: 2 + random.IntN(2), Calm: true,
		Clients: append(slices.Repeat([]role{{Does: "bystander"}}, 3), role{Does: "watch"}),
	}
	s.addTenant(random)
	return s
}

func (s *apiServer) serveTenant(w http.ResponseWriter, r *http.Request, id string) {
	p := &s.partial
	p.mu.Lock()
	if r.Method == http.MethodPost {
		if slices.Contains(p.writes, id) {
			s.finding("write applied twice", "%s has arrived again, at server %d", id, s.n)
		}
		p.writes = append(p.writes, id)
	}
	if p.where == failsAtOne && p.server == nil {
		p.server = s
	}
	fails := p.where == failsAtAll || p.where == failsAtOne && p.server == s ||
		p.where == failsAtRandom && s.draw("fails "+id+s.name) < 0.5
	if fails {
		p.errors++
	}
	p.mu.Unlock()
	s.toil(id)
	if !fails {
		reply(w, http.StatusOK, configMap("tenant", 0, id))
		return
	}
	failure := status("InternalError", http.StatusInternalServerError, id)
	failure["message"] = `Internal error occurred: failed calling webhook "policy.example.com": connection refused`
	reply(w, http.StatusInternalServerError, failure)
}

// tenant reads and writes the resource that fails.
func (c *customer) tenant(till time.Time) {
	path, writeShare := tenantPaths[c.random.IntN(len(tenantPaths))], c.random.Float64()/2
	onlyFault := ""
	if c.Calm && len(c.Events) == 1 {
		onlyFault = c.Events[0].What
	}
	failed := map[string]int{}
	for time.Now().Before(till) {
		c.think(300 * time.Millisecond)
		method, body := http.MethodGet, ""
		if c.random.Float64() < writeShare {
			method, body = http.MethodPost, "{}"
		}
		switch a := c.ask(context.Background(), method, path, body); {
		case a.code == http.StatusOK:
			c.done++
		case a.code == http.StatusInternalServerError && a.request != "":
			failed[method]++
		case onlyFault != "":
			c.finding("partial failure", "%s %s got %d %v, which is not a server's response", method, path, a.code, a.err)
		}
		if onlyFault != "" {
			c.judgeBlame(onlyFault)
		}
	}
	if onlyFault == failsAtOne && (failed[http.MethodGet] > 0 || failed[http.MethodPost] > 1) {
		c.finding("partial failure", "these requests failed although only one server fails: %v", failed)
	}
	c.partial.mu.Lock()
	defer c.partial.mu.Unlock()
	if onlyFault != "" && c.partial.errors == 0 {
		c.finding("simulation", "no request of the tenant has failed")
	}
}

// judgeBlame checks that the status names no server that is as good as the others. Random errors may hit one
// server five times before they hit another.
func (c *customer) judgeBlame(fault string) {
	c.partial.mu.Lock()
	failing := c.partial.server
	c.partial.mu.Unlock()
	for _, u := range c.relay.running().Status().Clusters[0].Upstreams {
		innocent := fault == failsAtAll || fault == failsAtOne && failing != nil && u.ID != failing.host.address.String()
		if innocent && (u.Failing != nil || u.Breaker != "closed") {
			c.finding("partial failure", "%s has the breaker %s and the mark %v", u.ID, u.Breaker, u.Failing)
		}
	}
}

// bystander creates and reads objects, and expects no error.
func (c *customer) bystander(till time.Time) {
	for n := 0; time.Now().Before(till); n++ {
		c.think(time.Second)
		name := fmt.Sprintf("%s-%d", c.label, n)
		if created, read := c.create(name, 0), c.read(name); created.code != http.StatusCreated || read.code != http.StatusOK {
			c.finding("partial failure", "another client's create of %s got %d, and its read %d", name, created.code, read.code)
		}
	}
}
