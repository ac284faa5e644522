package cluster

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// afterAnOutage starts n servers, waits until they are verified, and invalidates them all. From then on,
// the primary sends the given response to UID requests. No probe is due for an hour.
func afterAnOutage(t *testing.T, n int, response http.Handler) (c *cluster, id string) {
	all := servers(t, n)
	c = run(t, all, rareProbes)
	for _, s := range all {
		c.awaitState(s.Addr, "READY")
	}
	c.group.Rest(true)
	all[n-1].Handle(kubeSystem, fakeapi.Text(500, ""))
	all[0].Handle(kubeSystem, response)
	c.invalidateAll()
	return c, all[0].Addr
}

func (c *cluster) invalidateAll() {
	c.await("no address is verified", func() bool {
		idle := true
		for _, m := range c.members.all() {
			idle = idle && m.probing.Load() == 0
			m.record.Invalidate(time.Now())
		}
		return idle
	})
}

// send sends a read or a write over a new connection, which may be one of HTTP/2.
func (c *cluster) send(id string, write, http2 bool) error {
	u := c.member(id).upstream
	resp, err := u.Own().Do(c.t.Context(), &httpclient.Request{
		Method: http.MethodGet, Target: "/api/v1/pods/p", Host: u.URL.Host, Write: write, Fresh: true, Shareable: http2,
	})
	if err == nil {
		resp.Body.Close()
	}
	return err
}

func TestAWriteWaitsForVerificationOfThePrimary(t *testing.T) {
	for name, test := range map[string]struct {
		servers  int
		response http.Handler
		refusal  string
	}{
		"the cluster is back":          {2, namespaceWith("fakeapi"), ""},
		"another cluster is there":     {2, namespaceWith("other"), "belongs to another cluster"},
		"it hides its UID":             {2, fakeapi.Status(403, "Forbidden", "", 0), "HTTP 403"},
		"it throttles":                 {2, fakeapi.Text(429, ""), "HTTP 429"},
		"its authorizer fails":         {2, fakeapi.Text(500, ""), ""},
		"a single address was rebuilt": {1, namespaceWith("other"), ""},
	} {
		for _, http2 := range []bool{false, true} {
			testnet.Run(t, fmt.Sprintf("%s, HTTP/2: %t", name, http2), func(t *testing.T) {
				c, id := afterAnOutage(t, test.servers, test.response)
				err := c.send(id, true, http2)
				failed, _ := errors.AsType[*httpclient.Error](err)
				if (err == nil) != (test.refusal == "") || err != nil &&
					(!failed.NothingWritten() || !strings.Contains(err.Error(), test.refusal)) {
					t.Errorf("the write ended with %v, want %q", err, test.refusal)
				}
			})
		}
	}
}

func TestAReadNeedsNoVerificationAtThePrimary(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c, id := afterAnOutage(t, 2, fakeapi.Text(429, ""))
		if err := c.send(id, false, false); err != nil {
			t.Error(err)
		}
	})
}

func TestAWriteChecksAgainAfterAPanic(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, id := afterAnOutage(t, 2, namespaceWith("fakeapi"))
		planted := plant.At(t, "identity check for a write")
		if err := c.send(id, true, false); err != nil {
			t.Error(err)
		}
		planted.Await()
	})
}

func TestPassthroughConnectionsNeedNoCredentialOfKuberelay(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[1].Handle(kubeSystem, fakeapi.Status(401, "Unauthorized", "", 0))
		c, id := run(t, all, frequentProbes, func(o *Options) {
			load := o.Config.Connection.Load
			o.Config.Connection.Load = func() (*rest.Config, error) {
				config, err := load()
				config.BearerToken = "refused"
				return config, err
			}
		}), all[1].Addr
		c.awaitState(id, "MISCONFIGURED")
		c.await("both servers are in the pool", func() bool { return c.pool.Eligible() == 2 })
		c.await("a passthrough connection", func() bool {
			conn, _, err := c.Passthrough().Dial(t.Context(), id)
			return err == nil && conn.Close() == nil
		})
		if c.write(id) == nil {
			t.Error("a request has gone there without verification")
		}
	})
}

func TestA403ForTheUIDAllowsWritesOnlyWithAnotherCredential(t *testing.T) {
	for _, test := range []struct {
		token  string
		probes int // that get the 403 before the write
	}{{"admin", 3}, {"developer", 3}, {"developer", 0}} {
		testnet.Run(t, fmt.Sprint(test), func(t *testing.T) {
			var token atomic.Value
			token.Store("admin")
			all := servers(t, 2)
			c := run(t, all, rareProbes, withKubeconfig(func(c *rest.Config) { c.BearerToken = token.Load().(string) }))
			for _, s := range all {
				c.awaitState(s.Addr, "READY")
			}
			c.invalidateAll()
			for _, s := range all {
				s.Handle(kubeSystem, fakeapi.Status(403, "Forbidden", "", 0))
			}
			c.invalidateAll()
			token.Store(test.token)
			lease, _ := c.kubeconfig.Lease(t.Context())
			_, _ = c.kubeconfig.Refused(t.Context(), lease) // reloads the kubeconfig
			c.group.Rest(test.probes == 0)
			before := len(all[0].Requests("/readyz"))
			for n := range test.probes {
				c.ProbeNow("")
				all[0].Await("/readyz", before+n+1)
			}
			if err := c.send(all[0].Addr, true, false); (err == nil) != (test.token == "developer") {
				t.Errorf("the write ended with %v", err)
			}
		})
	}
}

func TestAWriteIsNotRefusedForACheckThatIsOlderThanItsConnection(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		asked := make(chan struct{}, 2)
		timesOut := fakeapi.Delay(writeRetryPeriod+2*time.Second, fakeapi.Text(500, ""))
		c, id := afterAnOutage(t, 2, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			asked <- struct{}{}
			timesOut.ServeHTTP(w, r)
		}))
		first := make(chan error)
		go func() { first <- c.send(id, true, false) }()
		<-asked
		<-time.After(time.Second) // on the simulated clock
		if err := errors.Join(c.send(id, true, true), <-first); err != nil {
			t.Error(err)
		}
		if len(asked) != 1 {
			t.Error("the second write has had no check of its own")
		}
	})
}

func TestAWriteIsNotSentOnAConnectionThatWasClosedDuringTheCheck(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		// The server waits 10 s for a connection's first request, and a kube-apiserver 32 s.
		c, id := afterAnOutage(t, 2, fakeapi.Delay(20*time.Second, namespaceWith("fakeapi")))
		err := c.send(id, true, false)
		failed, _ := errors.AsType[*httpclient.Error](err)
		if !errors.As(err, new(httpclient.DeclinedError)) || !failed.NothingWritten() {
			t.Errorf("the write ended with %v, so it cannot be repeated", err)
		}
		if err := c.send(id, true, false); err != nil {
			t.Errorf("the repeated write ended with %v", err)
		}
	})
}
