package cluster

import (
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// Behind a TCP load balancer or an SSH tunnel, a stopping server's closed port looks like a reset connection.
func TestAStoppingServerBehindALoadBalancerFinishesItsWrites(t *testing.T) {
	for name, tc := range map[string]struct {
		goAway, finished, aborted bool
	}{
		"stopping": {goAway: true},
		"stopped":  {goAway: true, finished: true, aborted: true},
		"crashed":  {aborted: true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			all := servers(t, 2)
			c := run(t, all, func(o *Options) { o.Config.HealthCheck.Interval = 100 * time.Millisecond })
			server, id := all[1], all[1].Addr
			c.awaitState(id, "READY")
			u := c.member(id).upstream
			var unfinished http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				http.NewResponseController(w).Flush()
				<-r.Context().Done()
			})
			server.Handle("/watch", unfinished)
			if tc.goAway {
				unfinished = fakeapi.GoAwayThenAnswer(unfinished)
			}
			server.Handle("/write", unfinished)
			watch, err := u.Own().Watch(t.Context(), &httpclient.Request{Method: "GET", Target: "/watch", Host: "api"}) // opens HTTP/2
			if err != nil {
				t.Fatal(err)
			}
			defer watch.Body.Close()
			write, err := u.Own().Do(t.Context(), &httpclient.Request{Method: "POST", Target: "/write", Host: "api", Shareable: true})
			if err != nil {
				t.Fatal(err)
			}
			defer write.Body.Close()

			server.Handle("/readyz", fakeapi.Hangup())
			c.awaitState(id, "DOWN")
			c.onReplaced(id)
			if tc.finished {
				write.Body.Close()
				c.awaitCall("cut " + id)
			}
			c.tasks.stop()
			c.mu.Lock()
			defer c.mu.Unlock()
			if aborted := slices.Contains(c.called, "cut "+id); aborted != tc.aborted {
				t.Errorf("requests are aborted: %t, want %t", aborted, tc.aborted)
			}
		})
	}
}
