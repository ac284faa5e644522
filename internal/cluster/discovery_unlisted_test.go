package cluster

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// withCrashedServer returns a cluster of two servers, whose second has crashed and is no longer listed.
func withCrashedServer(t *testing.T) (*cluster, []*fakeapi.Server) {
	all, directory := servers(t, 2), t.TempDir()
	c := buildWithServers(t, all[:1], discovers, func(o *Options) { o.Directory = directory })
	ctx := c.tasks.start(t.Context())
	c.tasks.all.Go(func() { c.group.Run(ctx) })
	lookup := func(addresses ...string) {
		all[0].SetEndpoints(addresses...)
		if err := c.discovery.Lookup(ctx); err != nil {
			t.Fatal(err)
		}
	}
	lookup(all[0].Addr, all[1].Addr)
	c.awaitState(all[1].Addr, "READY")
	all[1].Down()
	c.ProbeNow("")
	c.awaitState(all[1].Addr, "DOWN")
	lookup(all[0].Addr)
	return c, all
}

func TestACrashedServerStaysInTheStatusUntilItIsDrained(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, all := withCrashedServer(t)
		s := c.readStatus()
		if len(s.Upstreams) != 2 || !s.Upstreams[1].Unlisted || !strings.Contains(s.Failover, "1 of 2 API servers is usable") {
			t.Errorf("the status is %+v", s)
		}
		if hint := c.failoverHint(); hint != "" {
			t.Errorf("a 503 would say %q", hint)
		}
		cached := func() []string { return discovery.ReadCache(c.cache.Directory, c.kubeconfig.Endpoint()).Unlisted }
		if !slices.Equal(cached(), []string{all[1].Addr}) {
			t.Errorf("the next process would retain %v", cached())
		}
		if c.SetDrained([]string{all[1].Addr}); len(c.IDs()) != 1 || len(cached()) != 0 {
			t.Errorf("after the drain, the upstreams are %v, and the cache retains %v", c.IDs(), cached())
		}
	})
}

func TestAnUnlistedAddressTakesOverOnlyForItsCluster(t *testing.T) {
	const identity = "GET /api/v1/namespaces/kube-system"
	for name, response := range map[string]http.Handler{
		"the server":          nil,
		"another cluster":     fakeapi.Text(http.StatusOK, `{"kind":"Namespace","metadata":{"name":"kube-system","uid":"other"}}`),
		"one with other keys": fakeapi.Status(http.StatusUnauthorized, "Unauthorized", "", 0),
		"a web server":        fakeapi.Text(http.StatusOK, "<html>"),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			c, all := withCrashedServer(t)
			id := all[1].Addr
			if response != nil {
				all[1].Handle(identity, response)
			}
			all[1].Up()
			all[0].Down()
			probes := c.member(id).probes.Load()
			c.await("further probes", func() bool { c.ProbeNow(""); return c.member(id).probes.Load() > probes+3 })
			c.awaitState(all[0].Addr, "DOWN")
			conn, _, err := c.Passthrough().Dial(t.Context(), id)
			if err == nil {
				conn.Close()
			}
			if want := response == nil; (err == nil) != want || (c.Ready() == nil) != want {
				t.Errorf("a passthrough connection: %v; requests: %v", err, c.Ready())
			}
		})
	}
}
