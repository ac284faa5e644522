package cluster

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// redirectedConn is a connection that reports another remote address.
type redirectedConn struct {
	net.Conn
	address netip.AddrPort
}

func (c redirectedConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.address) }

func TestConnectionsByNameEndAtAnAddressOfAnotherCluster(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const changing = "192.0.2.1:443"
		all := servers(t, 2)
		n := &network{t: t, servers: map[string]*fakeapi.Server{"192.0.2.1": all[0], "192.0.2.2": all[1]}}
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: "https://localhost", CAData: all[0].CAPEM}, nil
		}, frequentProbes, func(o *Options) {
			o.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == "localhost:443" {
					address = changing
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
		write := func() error {
			resp, err := c.members.byName.Load().upstream.Own().Do(t.Context(), &httpclient.Request{
				Method: http.MethodDelete, Target: "/api/v1/pods/p", Host: "localhost", Shareable: true,
			})
			if err == nil {
				resp.Body.Close()
			}
			return err
		}
		all[0].Handle("/api/v1/pods/p", fakeapi.Text(http.StatusNoContent, ""))
		c.awaitState("localhost:443", "READY")
		if err := write(); err != nil {
			t.Fatal(err)
		}
		n.list("192.0.2.1", "192.0.2.2")
		c.awaitResolved(0, "192.0.2.1 192.0.2.2")
		c.awaitState(changing, "READY")
		c.awaitState("192.0.2.2:443", "READY")

		all[0].Handle(kubeSystem, namespaceWith("other"))
		c.awaitCall("cut " + changing)
		if write() == nil {
			t.Error("a request by name has reached the other cluster")
		}
	})
}
