package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The only server is an upstream twice, by its name and by its address. The probes may find it in either order.
func TestARebuiltClusterIsFollowedIfItsAddressRespondsBeforeItsName(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const name = "localhost:443"
		server := servers(t, 1)[0]
		directory := t.TempDir()
		var down atomic.Bool
		restart := func() *cluster {
			return build(t, func() (*rest.Config, error) {
				return &rest.Config{Host: "https://" + name, CAData: server.CAPEM}, nil
			}, func(o *Options) {
				o.Directory = directory
				o.Config.Servers = []string{server.URL}
				o.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
					if down.Load() {
						return nil, new(net.DNSError)
					}
					return testnet.Dialer(t)(ctx, network, server.Addr)
				}
			})
		}
		c := restart()
		probe := func(id string, want health.ResultKind) {
			t.Helper()
			if r := c.prober.Probe(t.Context(), c.member(id).target(), "/readyz", true); r.Kind != want {
				t.Fatalf("the probe of %s: %v (%v), want %v", id, r.Kind, r.Err, want)
			}
		}
		probe(name, health.Pass)
		probe(server.Addr, health.Pass)

		server.Handle(kubeSystem, namespaceWith("rebuilt"))
		c = restart()
		down.Store(true)
		probe(name, health.Unresolved)
		down.Store(false)
		probe(server.Addr, health.WrongCluster)
		if conn, err := c.member(name).connect(t.Context()); err == nil {
			conn.Close()
			t.Error("a request gets there before the kubeconfig's server has shown its UID")
		}
		probe(name, health.Pass)
		probe(server.Addr, health.Pass)
	})
}
