package cluster

import (
	"context"
	"io"
	"net"
	"net/http"
	"net/url"
	"slices"
	"sync/atomic"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/internal/testing/firewall"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// fakePeers relay to any server, except the one named broken, which sends garbage.
type fakePeers struct {
	firewall firewall.Firewall // of the direct routes
	offered  atomic.Pointer[[]string]
	leaving  atomic.Bool // all of them
	asked    atomic.Int32
}

func newPeers(t *testing.T) *fakePeers {
	return &fakePeers{firewall: firewall.Firewall{Dialer: testnet.Dialer(t)}}
}

func (p *fakePeers) offer(names ...string) { p.offered.Store(&names) }

func (p *fakePeers) connect(o *Options) {
	o.Dial = p.firewall.Dial
	o.Relay = &Relay{
		Leaving: func(string) bool { return p.leaving.Load() },
		Peers: func(string, bool) (all []relay.Peer) {
			p.asked.Add(1)
			for _, name := range *p.offered.Load() {
				all = append(all, relay.Peer{Name: name})
			}
			return all
		},
		Dial: func(ctx context.Context, peer relay.Peer, _, server string) (net.Conn, error) {
			if peer.Name != "broken" {
				return p.firewall.Dialer(ctx, "tcp", server)
			}
			near, far := net.Pipe()
			go func() { _, _ = io.WriteString(far, "HTTP/1.1 200 OK\r\n\r\n") }()
			go func() { _, _ = io.Copy(io.Discard, far) }()
			return near, nil
		},
	}
}

// cutOff starts a cluster of one server, and blocks the direct route once the server is READY.
func cutOff(t *testing.T, rule firewall.Rule, peers ...string) (c *cluster, p *fakePeers, id string) {
	all, p := servers(t, 1), newPeers(t)
	p.offer(peers...)
	c, id = run(t, all, p.connect), all[0].Addr
	c.awaitState(id, "READY")
	p.firewall.Set(rule, id)
	c.ProbeNow(id)
	return c, p, id
}

func (c *cluster) awaitIDs(want ...string) {
	c.t.Helper()
	c.await("the pool has the routes", func() bool { return slices.Equal(c.IDs(), want) })
}

func (c *cluster) pick() balancer.Attempt[*upstream.Upstream] {
	c.t.Helper()
	a, ok := c.pool.Pick(balancer.Request{Kind: balancer.Upgrade})
	if !ok {
		c.t.Fatal("no route is usable")
	}
	return a
}

func TestRoutesThroughPeersComeAndGo(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c, p, id := cutOff(t, firewall.Drop, "broken", "x", "y", "z")
		c.awaitState(id+" through y", "READY")
		c.awaitCall("drain " + id + " through broken") // it was tried, and y has taken its place
		c.awaitIDs(id, id+" through x", id+" through y")
		c.awaitCall("abandon " + id)
		c.awaitCall("cut " + id)
		if o, _ := c.Observation(id); o.Via != "x" || o.State != gossip.StateReady || len(c.Keys()) != 1 {
			t.Errorf("peers are told %+v of %v", o, c.Keys())
		}
		if _, refusal := Offer(c.Cluster, id); refusal != relay.SecondHop {
			t.Errorf("a peer that asks for the server gets %v", refusal)
		}

		p.offer() // gossip is lost
		asked := p.asked.Load()
		c.await("the router has noticed", func() bool { return p.asked.Load() > asked+2 })
		c.awaitIDs(id, id+" through x", id+" through y")
		session := c.pick()

		p.firewall.Set(firewall.Open, id)
		c.awaitCall("drain " + session.ID())
		c.awaitIDs(id, session.ID())
		c.mu.Lock()
		c.called = nil
		c.mu.Unlock()
		c.awaitCall("drain " + session.ID()) // for a watch that has come since
		if next := c.pick(); next.ID() != id {
			t.Errorf("a new request goes to %s", next.ID())
		}
		session.Done()
		c.awaitIDs(id)
	})
}

func TestRequestsAreAbortedWhenAFirewallRefusesConnections(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c, p, id := cutOff(t, firewall.Refuse, "x")
		c.awaitCall("cut " + id)
		p.offer()
		p.leaving.Store(true)
		c.awaitCall("drain " + id + " through x")
		c.awaitIDs(id)
		if _, refusal := Offer(c.Cluster, id); refusal != relay.Unreachable || c.Ready() == nil {
			t.Errorf("without any route: a peer gets %v, and readiness is %v", refusal, c.Ready())
		}
	})
}

func TestPeersAreNotUsedWhileOneDirectRouteWorks(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all, p := servers(t, 2), newPeers(t)
		p.offer("x")
		c := run(t, all, p.connect)
		c.awaitState(all[1].Addr, "READY")
		p.firewall.Set(firewall.Refuse, all[0].Addr)
		c.awaitState(all[0].Addr, "DOWN")
		c.awaitIDs(all[0].Addr, all[1].Addr)

		c.SetDrained([]string{all[1].Addr})
		c.awaitState(all[0].Addr+" through x", "READY")
		c.awaitIDs(all[0].Addr, all[1].Addr, all[0].Addr+" through x")
	})
}

func TestRouteThroughAPeerBypassesThisHostsEgressProxy(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		server, p := servers(t, 1)[0], newPeers(t)
		p.offer("x")
		p.firewall.Set(firewall.Refuse, "127.0.0.1:3128")
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{
				Host: server.URL, CAData: server.CAPEM,
				Proxy: http.ProxyURL(&url.URL{Scheme: "http", Host: "127.0.0.1:3128"}),
			}, nil
		}, p.connect)
		c.Start(t.Context())
		c.awaitState(server.Addr+" through x", "READY")
	})
}

func TestServersThatAPeerCouldReadAreNotRelayed(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const id = "127.0.0.1:6443"
		for name, config := range map[string]*rest.Config{
			"plain HTTP":      {Host: "http://" + id},
			"no verification": {Host: "https://" + id, TLSClientConfig: rest.TLSClientConfig{Insecure: true}},
		} {
			p := newPeers(t)
			p.offer("x")
			p.firewall.Set(firewall.Refuse, id)
			c := build(t, func() (*rest.Config, error) { return config, nil }, p.connect)
			if _, refusal := Offer(c.Cluster, id); (refusal == relay.Unencrypted) != (name == "plain HTTP") {
				t.Errorf("%s: a peer gets %v", name, refusal)
			}
			c.Start(t.Context())
			c.awaitState(id, "DOWN")
			if p.asked.Load() != 0 || len(c.IDs()) != 1 {
				t.Errorf("%s: peers were asked, and the pool has %v", name, c.IDs())
			}
		}
	})
}

func TestPeersAreOfferedOnlyTheServersOfThePool(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c := run(t, all[:1])
		for id, want := range map[string]relay.Refusal{
			all[1].Addr: relay.NotInPool, all[0].Addr + " through x": relay.SecondHop,
		} {
			if connect, got := Offer(c.Cluster, id); got != want || connect != nil {
				t.Errorf("%s: %v, want %v", id, got, want)
			}
		}
		if _, got := Offer(nil, all[0].Addr); got != relay.NotInPool {
			t.Errorf("of an unknown cluster: %v", got)
		}
		connect, _ := Offer(c.Cluster, all[0].Addr)
		conn, err := connect(t.Context())
		if err != nil || conn.RemoteAddr().String() != all[0].Addr {
			t.Fatalf("%v, %v", conn, err)
		}
		conn.Close()
	})
}
