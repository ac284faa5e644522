package cluster

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// awaitProbes waits until the state of an upstream reflects three further probes.
func (c *cluster) awaitProbes(id string) {
	c.t.Helper()
	probes := &c.member(id).probes
	want := probes.Load() + 5 // the first may have begun earlier, and the last may not be applied yet
	c.await("probes of "+id, func() bool {
		c.group.ProbeNow(id)
		return probes.Load() >= want
	})
}

// reassign starts a cluster of two servers, gives one's address to another cluster, and stops the other.
func reassign(t *testing.T, i int) (*cluster, *fakeapi.Server) {
	all := servers(t, 2)
	c := run(t, all, frequentProbes)
	c.awaitState(all[1].Addr, "READY")
	all[i].Handle(kubeSystem, namespaceWith("other"))
	c.awaitCall("reset " + all[i].Addr)
	all[1-i].Down()
	c.awaitState(all[1-i].Addr, "DOWN")
	return c, all[i]
}

// Requests, hedges, resumed streams and passthrough connections all get their server from the pool or the fallback.
func TestNoRouteLeadsToAnotherClusterWhateverItsProbesShowLater(t *testing.T) {
	t.Parallel()
	for name, later := range map[string]func(*fakeapi.Server){
		"it is not ready":           func(s *fakeapi.Server) { s.FailReadyz("etcd") },
		"it resets the probes":      func(s *fakeapi.Server) { s.Handle("/readyz", fakeapi.Hangup()) },
		"it only withholds its UID": func(*fakeapi.Server) {},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			c, server := reassign(t, 0)
			server.Handle(kubeSystem, fakeapi.Text(http.StatusInternalServerError, ""))
			later(server)
			c.awaitProbes(server.Addr)
			if a, ok := c.pool.Pick(balancer.Request{}); ok && a.ID() == server.Addr {
				t.Error("the balancer chooses it")
			}
			if c.Fallback(nil) != nil {
				t.Error("it is the fallback")
			}
			if conn, _, err := c.dialPassthrough(t.Context(), server.Addr); err == nil {
				conn.Close()
				t.Error("it gets a passthrough connection")
			}
		})
	}
}

func TestAServerThatShowsTheUIDAgainIsUsedAlthoughItIsNotReady(t *testing.T) {
	t.Parallel()
	for i, name := range []string{"the kubeconfig's server", "another server"} {
		testnet.Run(t, name, func(t *testing.T) {
			c, server := reassign(t, i)
			server.FailReadyz("log")
			c.awaitProbes(server.Addr)
			server.Handle(kubeSystem)
			c.await("a response", func() bool {
				_, code, _ := c.route.Get(t.Context(), "/api", "application/json")
				return code == http.StatusOK
			})
		})
	}
}

// The health checks do not see the probes that a write starts.
func TestAnyProbeThatFindsAnotherClusterClosesTheConnections(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := buildWithServers(t, all)
		m := c.member(all[0].Addr)
		c.prober.Probe(t.Context(), m.target(), "/readyz", true)
		all[0].Handle("/watch", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			http.NewResponseController(w).Flush()
			<-r.Context().Done()
		}))
		watch, err := m.upstream.Own().Watch(t.Context(), &httpclient.Request{Method: "GET", Target: "/watch", Host: "api"})
		if err != nil {
			t.Fatal(err)
		}
		defer watch.Body.Close()
		if !m.upstream.Connected() {
			t.Fatal("further reads cannot use the watch's connection")
		}

		all[0].Handle(kubeSystem, namespaceWith("other"))
		if r := c.prober.Probe(t.Context(), m.target(), "/readyz", true); r.Kind != health.WrongCluster {
			t.Fatalf("the probe's result is %v", r.Kind)
		}
		c.await("no connection for further reads", func() bool { return !m.upstream.Connected() })
	})
}

func TestANamesLastAddressIsSkippedIfItBelongsToAnotherCluster(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[1].Handle(kubeSystem, namespaceWith("other"))
		const name = "localhost:443"
		var unresolved atomic.Bool
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: "https://" + name, CAData: all[0].CAPEM}, nil
		}, func(o *Options) {
			o.Config.Servers = []string{all[1].URL}
			o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == name && unresolved.Load() {
					return nil, new(net.DNSError)
				}
				if address == name {
					address = all[0].Addr
				}
				return testnet.Dialer(t)(ctx, network, address)
			}
		})
		for _, id := range c.IDs() {
			c.prober.Probe(t.Context(), c.member(id).target(), "/readyz", true)
		}
		unresolved.Store(true)
		for address, want := range map[string]bool{all[0].Addr: true, all[1].Addr: false} {
			c.names.Last.Update(name, []string{address})
			conn, err := c.member(name).connect(t.Context())
			if err == nil {
				conn.Close()
			}
			if (err == nil) != want {
				t.Errorf("the last address is this cluster's: %t; the error is %v", want, err)
			}
		}
	})
}
