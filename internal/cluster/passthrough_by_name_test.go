package cluster

import (
	"context"
	"crypto/tls"
	"net"
	"net/netip"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
)

// openPassthrough opens a TLS connection to localhost:443 through a passthrough listener.
func (c *cluster) openPassthrough(registry *flight.Registry[string]) {
	c.t.Helper()
	server := passthrough.NewServer(zap.NewNop(), connlimit.New(10, nil))
	server.Update(&passthrough.Settings{
		Cluster: c.Passthrough(), Listeners: func() []net.Addr { return nil }, PerAddress: 1,
		Metrics: passthrough.NewMetrics(prometheus.NewRegistry()), Track: passthrough.In(registry),
	})
	c.t.Cleanup(server.Close)
	l := testnet.Listen(c.t, "127.0.0.1:0")
	defer l.Close()
	go func() { _, _ = server.Divert(l).Accept() }()
	if err := tls.Client(testnet.Dial(c.t, l.Addr().String()), c.member("localhost:443").tls).Handshake(); err != nil {
		c.t.Fatal(err)
	}
}

func TestAPassthroughConnectionByNameBelongsToItsAddress(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const name, reached, other = "localhost:443", "192.0.2.1:443", "192.0.2.2:443"
		all := servers(t, 2)
		n := &network{t: t, servers: map[string]*fakeapi.Server{"192.0.2.1": all[0], "192.0.2.2": all[1]}}
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: "https://localhost", CAData: all[0].CAPEM}, nil
		}, frequentProbes, func(o *Options) {
			o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == name {
					address = reached
				}
				conn, err := n.dial(ctx, network, address)
				if err != nil {
					return nil, err
				}
				return redirectedConn{conn, netip.MustParseAddrPort(address)}, nil
			}
		})
		c.Start(t.Context())
		c.names.Lookup = n.lookup
		c.awaitState(name, "READY")
		var registry flight.Registry[string]
		c.openPassthrough(&registry)
		open := func(id string) bool {
			connections, _ := c.passthroughActivity(id)
			return connections
		}
		reset := func(id string) int {
			return registry.End(t.Context(), flight.AtUpstream(c.route, id).Passthrough(true), flight.Cut)
		}

		c.SetDrained([]string{reached})
		n.list("192.0.2.1", "192.0.2.2")
		c.awaitResolved(0, "192.0.2.1 192.0.2.2")
		c.await("the connection at its address", func() bool { return open(reached) })
		c.awaitCall("drain " + reached)
		if !c.busy(reached) || !c.hasStreams(reached) {
			t.Error("the address counts as unused")
		}
		if open(other) || reset(other) != 0 {
			t.Error("the connection belongs to another address")
		}
		c.await("the reset", func() bool { return reset(reached) == 1 })
		c.await("the end of the connection", func() bool { return !open(reached) })
	})
}
