//go:build slow

package passthrough_test

import (
	"context"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"sync/atomic"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// redirectedConn is a connection that reports another remote address.
type redirectedConn struct {
	net.Conn
	address netip.AddrPort
}

func (c redirectedConn) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.address) }

func TestOnlyTheConnectionsByNameThatLeadToAnotherClusterAreReset(t *testing.T) {
	t.Parallel()
	servers := testdaemon.Servers(t, 2)
	for i, s := range servers {
		s.Handle("/who", fakeapi.Text(http.StatusOK, strconv.Itoa(i)))
	}
	addresses := []netip.AddrPort{netip.MustParseAddrPort("192.0.2.1:443"), netip.MustParseAddrPort("192.0.2.2:443")}
	var named atomic.Int32 // the server to which the name leads
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		server := int(named.Load())
		for i, a := range addresses {
			if a.String() == address {
				server = i
			}
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, servers[server].Addr)
		if err != nil {
			return nil, err
		}
		return redirectedConn{conn, addresses[server]}, nil
	}
	resolved := make(chan struct{})
	lookup := func(ctx context.Context, _, _ string) ([]netip.Addr, error) {
		select {
		case <-resolved:
			return []netip.Addr{addresses[0].Addr(), addresses[1].Addr()}, nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	cfg := testdaemon.Configuration(servers[:1])
	testdaemon.EditRest(func(c *rest.Config) { c.Host = "https://localhost" })(cfg)
	testdaemon.QuickProbes(cfg)
	cfg.Listeners[0] = config.DefaultListener("raw", "127.0.0.1:0", "test")
	cfg.Listeners[0].Mode = config.Passthrough
	cfg.Log.AccessLog = true
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(cfg, daemon.Options{Log: zap.New(core), Dial: dial, Lookup: lookup})
	check(t, err)
	h := &host{Relay: testdaemon.Of(t, d, servers, logs)}
	check(t, d.Start(t.Context()))

	toOther, first := h.open()
	named.Store(1)
	toOwn, second := h.open()
	if first != 0 || second != 1 {
		t.Fatalf("the connections lead to servers %d and %d", first, second)
	}
	close(resolved)
	h.Await("the addresses replace the name", func() bool {
		upstreams := d.Status().Clusters[0].Upstreams
		return len(upstreams) == 2 && upstreams[0].State == "READY" && upstreams[1].State == "READY"
	})

	servers[0].Handle("/api/v1/namespaces/kube-system",
		fakeapi.Text(http.StatusOK, `{"metadata":{"name":"kube-system","uid":"other"}}`))
	h.ends(toOther, "down")
	h.who(toOwn)
}
