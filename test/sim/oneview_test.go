//go:build slow

package sim

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"
)

// Rule: under the policy sticky, a request that has worked for a client keeps working, as long as the client's
// server is READY and passes its circuit breaker's test.

const (
	// lag is how much later than the others a lagging server learns of a new permission.
	lag = 1500 * time.Millisecond
	// namespaces is the path prefix of the namespaces that each need a permission of the same name.
	namespaces = "/api/v1/namespaces/granted-"
)

// rollOut creates a permission, as a RoleBinding does, and at once uses it on several connections.
func (c *customer) rollOut(till time.Time) {
	connections := c.connections(4)
	defer c.merge(connections)
	for n := 0; time.Now().Before(till); n++ {
		c.think(400 * time.Millisecond)
		right := fmt.Sprintf("%s-%d", c.label, n)
		if c.create(right, 0).code != http.StatusCreated {
			continue
		}
		var worked *answer
		since := c.now()
		for end := time.Now().Add(lag); time.Now().Before(end); c.think(400 * time.Millisecond) {
			answers := useRight(connections, right)
			if worked != nil && c.steady() && c.prompt(since) && !c.throttled(worked.header.Get(serverHeader), since) {
				c.judgeOneView(right, worked, answers)
			}
			// Only a write surely shows what the client's own server knows: a server that is
			// ahead may have answered the hedge of a read.
			if i := slices.IndexFunc(answers, func(a answer) bool { return a.code == http.StatusCreated }); i >= 0 {
				worked = &answers[i]
			}
		}
	}
}

// throttled reports whether a server has had a fault of its own since a time, in which it throttles all requests.
func (w *world) throttled(server string, since time.Duration) bool {
	return slices.ContainsFunc(w.Events, func(e event) bool {
		begin := warmUp + time.Duration(e.At)
		return e.What == "the server throttles" && w.servers[e.Who].name == server && begin <= w.now() && since <= begin+time.Duration(e.For)
	})
}

// useRight reads on every second connection and writes on the others, all at once.
func useRight(connections []*customer, right string) []answer {
	answers := make([]answer, len(connections))
	var all sync.WaitGroup
	for i, c := range connections {
		all.Go(func() {
			c.think(time.Millisecond)
			if i%2 == 0 {
				answers[i] = c.ask(context.Background(), http.MethodGet, namespaces+right+"/configmaps/settings", "")
			} else {
				answers[i] = c.ask(context.Background(), http.MethodPost, namespaces+right+"/configmaps", "{}")
			}
		})
	}
	all.Wait()
	return answers
}

// judgeOneView checks the answers to requests that were sent after one had worked.
func (c *customer) judgeOneView(right string, worked *answer, answers []answer) {
	for _, a := range answers {
		if a.code == http.StatusForbidden && a.request != "" {
			c.finding("one client, one view", "%s got 403 from %s for the right %s, after %s had got %d from %s",
				a.request, a.header.Get(serverHeader), right, worked.request, worked.code, worked.header.Get(serverHeader))
		}
	}
}

// setLagging makes the server fall behind from now on, or catch up.
func (s *apiServer) setLagging(on bool) {
	if on {
		s.lagsSince.CompareAndSwap(0, int64(s.now()))
	} else {
		s.lagsSince.Store(0)
	}
}

// serveGranted serves a request that needs a permission. The server authorizes from its own cache.
func (s *apiServer) serveGranted(w http.ResponseWriter, r *http.Request, id string) {
	right, _, _ := strings.Cut(strings.TrimPrefix(r.URL.Path, namespaces), "/")
	known := s.now()
	if since := time.Duration(s.lagsSince.Load()); since > 0 {
		known = max(since, known-lag)
	}
	if !s.etcd.hadAt(right, known) {
		reply(w, http.StatusForbidden, status("Forbidden", http.StatusForbidden, id))
		return
	}
	s.toil(id)
	code := http.StatusOK
	if r.Method == http.MethodPost {
		code = http.StatusCreated
	}
	reply(w, code, configMap("settings", 0, id))
}
