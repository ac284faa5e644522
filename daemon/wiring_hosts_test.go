package daemon_test

import (
	"context"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/decision"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// gossipDelay is how long a host takes to connect to a peer.
const gossipDelay = time.Second / 2

// simulatedHosts gossip on the simulated clock.
type simulatedHosts struct {
	t         *testing.T
	key, seed string
	endpoints sync.Map // *gossipEndpoint, by address
}

func withHosts(t *testing.T, test func(*testing.T, *simulatedHosts)) {
	t.Helper()
	t.Parallel()
	testnet.Test(t, func(t *testing.T) { test(t, &simulatedHosts{t: t, key: gossip.NewKey()}) })
}

// start starts a host that advertises its listener tls, and joins the first host.
func (h *simulatedHosts) start(name string, edit ...sharedEdit) *testdaemon.Shared {
	address, url := port.Reserve(h.t), "https://"+port.Reserve(h.t)
	var peers []string
	if h.seed == "" {
		h.seed = address
	} else {
		peers = []string{h.seed}
	}
	return testdaemon.StartShared(h.t, 1, append([]sharedEdit{func(r *testdaemon.Shared, c *config.Configuration) {
		r.Options.Listen = h.listen
		c.Gossip = gossip.Config{BindAddress: address, NodeName: name, Peers: peers, SecretKeyFiles: []string{r.File("gossip.key", h.key)}}
		c.Listeners[1].AdvertiseURL = url
	}}, edit...)...)
}

// gossipEndpoint implements [gossip.Network].
type gossipEndpoint struct {
	*testnet.Listener
	hosts     *simulatedHosts
	addresses transport.Addresses
	packets   chan *memberlist.Packet
}

func (h *simulatedHosts) listen(_ context.Context, a transport.Addresses, _ *transport.AllowList, _ transport.Meter) (gossip.Network, error) {
	e := &gossipEndpoint{testnet.Listen(h.t, a.Bind.String()).(*testnet.Listener), h, a, make(chan *memberlist.Packet, 256)}
	h.endpoints.Store(a.Bind.String(), e)
	return e, nil
}

func (e *gossipEndpoint) Addresses() transport.Addresses      { return e.addresses }
func (e *gossipEndpoint) PacketCh() <-chan *memberlist.Packet { return e.packets }
func (e *gossipEndpoint) StreamCh() <-chan net.Conn           { return e.Waiting() }
func (e *gossipEndpoint) Shutdown() error                     { return e.Close() }

func (e *gossipEndpoint) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.addresses.Advertise.Addr().AsSlice(), int(e.addresses.Advertise.Port()), nil
}

func (e *gossipEndpoint) WriteTo(b []byte, address string) (time.Time, error) {
	if to, ok := e.hosts.endpoints.Load(address); ok {
		p := &memberlist.Packet{Buf: slices.Clone(b), From: net.UDPAddrFromAddrPort(e.addresses.Advertise), Timestamp: time.Now()}
		select {
		case to.(*gossipEndpoint).packets <- p:
		default: // nobody reads them
		}
	}
	return time.Now(), nil
}

func (e *gossipEndpoint) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return e.WriteTo(b, a.Addr)
}

func (e *gossipEndpoint) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	time.Sleep(gossipDelay)
	return testnet.Dialer(e.hosts.t)(context.Background(), "tcp", address)
}

func (e *gossipEndpoint) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return e.DialTimeout(a.Addr, timeout)
}

// askHost reads a path at a host's advertised listener, as alice's proxy does.
func askHost(r *testdaemon.Shared, path string) string {
	w := r.Connect("tls")
	w.Send(testdaemon.Lines("GET " + path + " HTTP/1.1\nHost: localhost\nAccept: " + protocol.Accept + testdaemon.Bearer(testdaemon.AliceToken)))
	return w.Receive(http.MethodGet).Body
}

func TestAStartingHostWaitsForItsPeersRevocations(t *testing.T) {
	withHosts(t, func(_ *testing.T, h *simulatedHosts) {
		a, _ := h.start("a"), h.start("b")
		a.Revoke("alice")
		wantCode(h.start("c"), http.StatusUnauthorized, testdaemon.AliceToken, testdaemon.Pods)
		unadvertised := func(_ *testdaemon.Shared, c *config.Configuration) { c.Listeners[1].AdvertiseURL = "" }
		wantCode(h.start("d", unadvertised), http.StatusUnauthorized, testdaemon.AliceToken, testdaemon.Pods)
	})
}

func TestARevocationReachesARunningHost(t *testing.T) {
	withHosts(t, func(_ *testing.T, h *simulatedHosts) {
		a, b := h.start("a"), h.start("b")
		a.Revoke("alice")
		time.Sleep(2 * gossipDelay)
		wantCode(b, http.StatusUnauthorized, testdaemon.AliceToken, testdaemon.Pods)
	})
}

func TestAHostThatHasNotHeardItsPeersSaysSo(t *testing.T) {
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		h.seed = port.Reserve(t)
		if got := askHost(h.start("a"), "/readyz"); !strings.Contains(got, string(protocol.Starting)) {
			t.Errorf("the report is %s", got)
		}
	})
}

func TestHostsShareRateLimits(t *testing.T) {
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		shared := func(_ *testdaemon.Shared, c *config.Configuration) {
			c.ShareLimits = true
			testdaemon.ClientOf(c, "alice").Limits = limit.Config{RequestsPerSecond: 0.001, Burst: 5, MaxInFlight: 5, MaxWatches: 5, MaxUpgrades: 5}
		}
		a, b := h.start("a", shared), h.start("b", shared)
		time.Sleep(2 * time.Second)
		for range 5 {
			wantCode(a, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods)
		}
		time.Sleep(time.Second)
		wantCode(b, http.StatusTooManyRequests, testdaemon.AliceToken, testdaemon.Pods)
	})
}

func TestAReloadTellsThePeersANewURL(t *testing.T) {
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		const moved = "https://127.0.0.1:1"
		a, b := h.start("a"), h.start("b")
		a.Reload(func(c *config.Configuration) { c.Listeners[1].AdvertiseURL = moved })
		time.Sleep(2 * time.Second)
		if got := askHost(b, protocol.Path); !strings.Contains(got, `"`+moved+`"`) {
			t.Errorf("b lists %s", got)
		}
	})
}

func TestAReloadAppliesNewPeers(t *testing.T) {
	withHosts(t, func(_ *testing.T, h *simulatedHosts) {
		h.start("a").Revoke("alice")
		b := h.start("b", func(_ *testdaemon.Shared, c *config.Configuration) { c.Gossip.Peers = nil })
		wantCode(b, http.StatusOK, testdaemon.AliceToken, testdaemon.Pods)
		b.Reload(func(c *config.Configuration) { c.Gossip.Peers = []string{h.seed} })
		time.Sleep(15 * time.Second)
		wantCode(b, http.StatusUnauthorized, testdaemon.AliceToken, testdaemon.Pods)
	})
}

func TestAReloadThatNeedsARestartSaysSo(t *testing.T) {
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		a := h.start("a")
		a.Loads(func() (*config.Configuration, error) {
			c := a.Base()
			c.Gossip.NodeName = "renamed"
			return c, nil
		})
		_, err := a.Daemon.Reload(t.Context())
		if last := a.Daemon.Status().Config.LastReload; err == nil || last.NeedsRestart == nil || !*last.NeedsRestart {
			t.Errorf("the reload: %v; the status: %+v", err, last)
		}
	})
}

// A decision may have only the hash of a revoked name, and not the name itself.
func TestAReloadRevokesANewClientByItsHash(t *testing.T) {
	withHosts(t, func(t *testing.T, h *simulatedHosts) {
		revoked := gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("late"), On: true, Counter: 5, By: "b"}
		a := h.start("a", func(r *testdaemon.Shared, c *config.Configuration) {
			c.StateFile = r.Path("state")
			if r.Relay == nil { // not at a reload
				r.File("state", string(testdaemon.MustJSON(t, decision.State{Version: 1, Mesh: []gossip.Decision{revoked}})))
			}
		})
		time.Sleep(5 * time.Second)
		a.Reload(func(c *config.Configuration) { testdaemon.ClientOf(c, "alice").Name = "late" })
		wantCode(a, http.StatusUnauthorized, testdaemon.AliceToken, testdaemon.Pods)
	})
}
