package cluster

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const endpointSlices = "GET /apis/discovery.k8s.io/v1/namespaces/default/endpointslices"

// discovers makes a cluster look up its API servers when it starts, and not again.
func discovers(o *Options) {
	o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Hour}
}

// startProbes starts only the health checks of a cluster, so that the test's lookups are the only ones.
func startProbes(t *testing.T, server *fakeapi.Server) *cluster {
	c := buildWithServers(t, []*fakeapi.Server{server}, discovers)
	ctx := c.tasks.start(t.Context())
	c.tasks.all.Go(func() { c.group.Run(ctx) })
	return c
}

func TestALookupThatFailsChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		response http.Handler
		want     string // of the error; "": none
	}{
		"forbidden":      {fakeapi.Text(http.StatusForbidden, ""), "HTTP 403"},
		"not a list":     {fakeapi.Text(http.StatusOK, "{}"), "not an EndpointSliceList"},
		"an empty list":  {fakeapi.Text(http.StatusOK, `{"kind": "EndpointSliceList"}`), ""},
		"no response":    {fakeapi.Hangup(), "EOF"},
		"the same again": {nil, ""},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			all := servers(t, 2)
			all[0].SetEndpoints(all[0].Addr, all[1].Addr)
			cluster := startProbes(t, all[0])
			if err := cluster.discovery.Lookup(t.Context()); err != nil || len(cluster.IDs()) != 2 {
				t.Fatalf("the first lookup: %v, upstreams %v", err, cluster.IDs())
			}
			if c.response != nil {
				all[0].Handle(endpointSlices, c.response)
				all[1].Handle(endpointSlices, c.response)
			}
			err := cluster.discovery.Lookup(t.Context())
			if (err != nil) != (c.want != "") || err != nil && !strings.Contains(err.Error(), c.want) {
				t.Errorf("error %v, want %q", err, c.want)
			}
			if len(cluster.IDs()) != 2 {
				t.Errorf("upstreams %v", cluster.IDs())
			}
		})
	}
}

func TestServersBehindAProxyAreDroppedAtTheNextLookup(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		front, behind := servers(t, 1)[0], fakeapi.New(t, fakeapi.Options{CA: fakeapi.NewCA(t)})
		front.SetEndpoints(behind.Addr)
		c := startProbes(t, front)
		if err := c.discovery.Lookup(t.Context()); err != nil {
			t.Fatal(err)
		}
		// Adopt the server, as a lookup does if its certificate check times out.
		if err := c.discovery.Adopt(c.kubeconfig.Endpoint(), discovery.ServerList{Addresses: []string{behind.Addr}}); err != nil {
			t.Fatal(err)
		}
		c.awaitState(behind.Addr, "MISCONFIGURED")
		if err := c.discovery.Lookup(t.Context()); err != nil || len(c.IDs()) != 1 {
			t.Errorf("after the lookup (error %v), the upstreams are %v, want only the proxy", err, c.IDs())
		}
	})
}

func TestAnotherContextKeepsNothingOfThePreviousCluster(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		file := filepath.Join(t.TempDir(), "config")
		var server atomic.Value
		server.Store("https://127.0.0.1:1")
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: server.Load().(string)}, nil
		}, discovers, func(o *Options) {
			o.Personal, o.Config.Connection.Files = true, func() []string { return []string{file} }
		})
		if err := c.discovery.Adopt(c.kubeconfig.Endpoint(), discovery.ServerList{Addresses: []string{"127.0.0.1:2"}}); err != nil ||
			len(c.IDs()) != 2 {
			t.Fatal(err, c.IDs())
		}
		c.outage.begin()
		server.Store("https://127.0.0.1:3")
		if err := os.WriteFile(file, []byte("changed"), 0o600); err != nil {
			t.Fatal(err)
		}
		c.kubeconfig.Refresh()
		if lasts := c.outage.outlasts(0, time.Now()); lasts || len(c.IDs()) != 1 {
			t.Errorf("the upstreams are %v, and the outage lasts: %t", c.IDs(), lasts)
		}
	})
}

func TestAStartWhileTheOnlyKnownServerIsDownAsksForAnother(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[0].Down()
		advised := func(c *cluster) bool {
			return c.logs.FilterMessageSnippet("name another one").Len() > 0
		}
		c := run(t, all[:1], discovers)
		c.await("the log asks for another server", func() bool { return advised(c) })
		c = run(t, all, discovers)
		c.awaitState(all[0].Addr, "DOWN")
		if advised(c) {
			t.Error("the log asks for another server although there is one")
		}
	})
}

func TestDiscoveredAddressesNeedAVerifiedServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: all[0].URL, Insecure: true}, nil
		})
		if err := c.discovery.Lookup(t.Context()); err == nil || c.discovery.Result() != endpoints.Insecure {
			t.Errorf("error %v", err)
		}
	})
}

func TestServersBehindAProxyAreNotAdopted(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		front, behind := servers(t, 1), servers(t, 2)
		front[0].SetEndpoints(behind[0].Addr, behind[1].Addr)
		c := startProbes(t, front[0])
		for range 2 {
			if err := c.discovery.Lookup(t.Context()); err != nil {
				t.Fatal(err)
			}
		}
		if n := c.logs.FilterMessageSnippet("the kubeconfig's server is taken for a proxy; requests").Len(); n != 1 || len(c.IDs()) != 1 {
			t.Errorf("%d lines, upstreams %v, want one of each", n, c.IDs())
		}
	})
}

func TestAnOpenBreakerIsReported(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all)
		id := all[0].Addr
		c.awaitState(id, "READY")
		for range c.Config().Balancer.Breaker.ConsecutiveFailures {
			a, _ := c.pool.Pick(balancer.Request{})
			a.Report(balancer.Failure)
			a.Done()
		}
		c.await("a line about the breaker", func() bool { return c.logs.FilterMessage("circuit breaker is open").Len() == 1 })
		c.awaitCall("observed " + c.Keys()[id])
	})
}

func TestConnectionParametersThatCannotBeUsed(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		server := "https://192.0.2.1:6443"
		c := build(t, func() (*rest.Config, error) { return &rest.Config{Host: server, BearerToken: "t"}, nil })
		c.config.Store(&config.Cluster{Servers: []string{"://"}}) // stands for anything that cannot be used
		server = "https://192.0.2.2:6443"
		lease, err := c.kubeconfig.Lease(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		_, _ = c.kubeconfig.Refused(t.Context(), lease) // reloads the kubeconfig
		c.awaitCall("reconnected")
		if n := c.logs.FilterMessageSnippet("keeping the previous ones").Len(); n != 1 || c.IDs()[0] != "192.0.2.1:6443" {
			t.Errorf("%d lines, upstreams %v", n, c.IDs())
		}
	})
}

func TestAnotherServerIsNotAssumedToBeAProxy(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		for _, follows := range []bool{false, true} {
			c := build(t, func() (*rest.Config, error) { return &rest.Config{Host: "https://192.0.2.1:6443"}, nil }, func(o *Options) {
				o.Personal = follows
				o.Config.Connection.Files = func() []string { return nil }
			})
			c.discovery.SetResult(endpoints.BehindProxy)
			changed := *c.kubeconfig.Endpoint()
			changed.Origin = "another server"
			c.discovery.SetEndpoint(&changed)
			if got := c.discovery.Result(); got != endpoints.Pending {
				t.Errorf("follows the kubeconfig: %t: the result is %v, want it pending", follows, got)
			}
		}
	})
}
