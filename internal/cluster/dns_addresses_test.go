package cluster

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// network is a fake DNS server and dialer. It resolves localhost, which is in the certificates of fake API
// servers, to addresses that lead to those servers.
type network struct {
	t       *testing.T
	mu      sync.Mutex
	listed  []string
	servers map[string]*fakeapi.Server // by IP; the others refuse
}

func (n *network) list(ips ...string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.listed = ips
}

func (n *network) lookup(context.Context, string, string) (ips []netip.Addr, err error) {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.listed == nil {
		return nil, errors.New("no such host")
	}
	for _, ip := range n.listed {
		ips = append(ips, netip.MustParseAddr(ip))
	}
	return ips, nil
}

func (n *network) dial(ctx context.Context, _, address string) (net.Conn, error) {
	ip, _, _ := net.SplitHostPort(address)
	to := "127.0.0.1:1"
	if s := n.servers[ip]; s != nil {
		to = s.Addr
	}
	return testnet.Dialer(n.t)(ctx, "tcp", to)
}

// runWithDNS starts a cluster at https://localhost, with servers at 192.0.2.1 to 192.0.2.3. The test
// triggers DNS lookups with [cluster.awaitResolved].
func runWithDNS(t *testing.T, edit ...func(*rest.Config)) (*cluster, *network) {
	all := servers(t, 3)
	n := &network{
		t: t,
		servers: map[string]*fakeapi.Server{
			"localhost": all[0], "192.0.2.1": all[0], "192.0.2.2": all[1], "192.0.2.3": all[2],
		},
	}
	c := build(t, func() (*rest.Config, error) {
		r := &rest.Config{Host: "https://localhost", CAData: all[0].CAPEM}
		for _, e := range edit {
			e(r)
		}
		return r, nil
	}, func(o *Options) { o.Dial = n.dial })
	c.Start(t.Context())
	c.names.Lookup = n.lookup
	return c, n
}

// awaitResolved resolves the name, as if the given time had passed, until the upstreams are as wanted. One
// lookup may not be enough, because a removed address stays while kuberelay has a request there.
func (c *cluster) awaitResolved(after time.Duration, want string) {
	c.t.Helper()
	c.await("the upstreams "+want, func() bool {
		c.names.Resolve(c.t.Context(), time.Now().Add(after))
		return strings.ReplaceAll(strings.Join(c.IDs(), " "), ":443", "") == want
	})
}

func (c *cluster) upstream(id string) admin.UpstreamStatus {
	all := c.readStatus().Upstreams
	return all[slices.IndexFunc(all, func(u admin.UpstreamStatus) bool { return u.ID == id })]
}

func TestEachAddressOfANameIsAnUpstream(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		n.list("192.0.2.1", "2001:db8::1")
		c.awaitResolved(0, "localhost") // one server
		n.list("192.0.2.9", "192.0.2.2", "192.0.2.2")
		c.awaitResolved(0, "192.0.2.2 192.0.2.9 localhost")
		c.awaitState("192.0.2.2:443", "READY")
		c.awaitResolved(0, "192.0.2.2 192.0.2.9")
		c.awaitCall("move watches localhost:443")
		c.awaitState("192.0.2.9:443", "DOWN")

		if _, code, err := c.route.Get(t.Context(), "/api", "application/json"); code != http.StatusOK {
			t.Fatalf("GET /api: %d, %v", code, err)
		}
		for _, r := range n.servers["192.0.2.2"].Requests() {
			if r.Host != "localhost" {
				t.Errorf("%s was for the host %q, want the name", r.Target, r.Host)
			}
		}
		if u := c.upstream("192.0.2.2:443"); u.Name != "localhost:443" || u.Source != admin.SourceKubeconfig {
			t.Errorf("its status is %+v", u)
		}
		n.list()
		c.awaitResolved(time.Hour, "192.0.2.2 192.0.2.9") // a lookup that fails changes nothing
	})
}

func TestAnAddressIsVerifiedByItsName(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		n.servers["192.0.2.2"].SetCertificate(fakeapi.WrongName)
		n.list("192.0.2.1", "192.0.2.2")
		c.names.Resolve(t.Context(), time.Now())
		c.awaitState("192.0.2.1:443", "READY")
		c.awaitState("192.0.2.2:443", "MISCONFIGURED")
	})
}

func TestAnUnlistedAddressStaysUntilItsLastRequestHasEnded(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		n.list("192.0.2.1", "192.0.2.2", "192.0.2.9")
		c.awaitResolved(0, "192.0.2.1 192.0.2.2 192.0.2.9")
		c.awaitState("192.0.2.1:443", "READY")
		c.awaitState("192.0.2.9:443", "DOWN")
		session, _ := c.pool.PickMember("192.0.2.1:443", balancer.Request{Kind: balancer.Upgrade})

		n.list("192.0.2.2", "192.0.2.3")
		c.awaitResolved(0, "192.0.2.2 192.0.2.3 192.0.2.1 192.0.2.9")
		c.awaitResolved(time.Second, "192.0.2.2 192.0.2.3 192.0.2.1")
		if c.pool.Status()[2].Draining {
			t.Error("an address that works is left at once, although the next DNS response may have it again")
		}
		c.awaitResolved(time.Minute, "192.0.2.2 192.0.2.3 192.0.2.1")
		c.awaitResolved(time.Hour, "192.0.2.2 192.0.2.3 192.0.2.1")
		if u := c.upstream("192.0.2.1:443"); !c.pool.Status()[2].Draining || !u.Unlisted || u.Draining {
			t.Errorf("it still gets requests, or looks as if an operator had drained it: %+v", u)
		}
		session.Done()
		c.awaitResolved(time.Hour, "192.0.2.2 192.0.2.3")
	})
}

// Another host may have the address by now, and would get the credential.
func TestAnUnlistedAddressThatIsNotVerifiedIsDrainedAtOnce(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t, func(r *rest.Config) { r.TLSClientConfig = rest.TLSClientConfig{Insecure: true} })
		n.list("192.0.2.1", "192.0.2.2")
		c.awaitResolved(0, "192.0.2.1 192.0.2.2")
		c.awaitState("192.0.2.1:443", "READY")
		n.list("192.0.2.2", "192.0.2.3")
		c.awaitResolved(0, "192.0.2.2 192.0.2.3 192.0.2.1")
		if !c.pool.Status()[2].Draining {
			t.Error("the address still gets new requests")
		}
		c.awaitResolved(time.Second, "192.0.2.2 192.0.2.3")
	})
}

func TestAnAddressFamilyWithoutARouteIsLeftOutWhileTheOtherWorks(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		n.list("2001:db8::1", "192.0.2.1", "192.0.2.2")
		c.awaitResolved(0, "192.0.2.1 192.0.2.2 [2001:db8::1] localhost")
		c.awaitState("[2001:db8::1]:443", "DOWN")
		c.names.Resolve(t.Context(), time.Now())
		c.awaitResolved(time.Second, "192.0.2.1 192.0.2.2")
		for _, ip := range []string{"192.0.2.1", "192.0.2.2"} {
			n.servers[ip].Down()
			c.ProbeNow("")
			c.awaitState(ip+":443", "DOWN")
		}
		c.awaitResolved(time.Second, "192.0.2.1 192.0.2.2 [2001:db8::1]")
	})
}

func TestANameBehindAnEgressProxyIsNotLookedUp(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t, func(r *rest.Config) {
			r.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: "192.0.2.9:3128"})
		})
		n.list("192.0.2.1", "192.0.2.2")
		c.awaitResolved(0, "localhost")
	})
}

func TestDrainingANameDrainsAllItsAddresses(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		key := c.Keys()["localhost:443"]
		n.list("192.0.2.1", "192.0.2.2")
		c.names.Resolve(t.Context(), time.Now())
		c.awaitResolved(time.Second, "192.0.2.1 192.0.2.2")
		if got := c.Keys()["localhost:443"]; got != key {
			t.Errorf("peers know the name as %q, and now it is %q", key, got)
		}
		c.SetDrained([]string{"localhost:443"})
		c.awaitCall("drain 192.0.2.2:443")
		n.list("192.0.2.1", "192.0.2.2", "192.0.2.3")
		c.awaitResolved(time.Second, "192.0.2.1 192.0.2.2 192.0.2.3")
		drained := func() (ids []string) {
			for _, m := range c.pool.Status() {
				if m.Draining {
					ids = append(ids, m.ID)
				}
			}
			return ids
		}
		if got := drained(); len(got) != 3 {
			t.Errorf("drained are %v, want all", got)
		}
		if c.SetDrained([]string{"192.0.2.3:443"}); !slices.Equal(drained(), []string{"192.0.2.3:443"}) {
			t.Errorf("drained are %v, want one address", drained())
		}
	})
}

func TestNamesAreLookedUpAgainWhenAServerFails(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		n := &network{t: t, listed: []string{"192.0.2.8", "192.0.2.9"}, servers: map[string]*fakeapi.Server{"192.0.2.1": all[0]}}
		c := build(t, func() (*rest.Config, error) {
			return &rest.Config{Host: "https://localhost", CAData: all[0].CAPEM}, nil
		}, func(o *Options) { o.Dial, o.Lookup = n.dial, n.lookup })
		c.Start(t.Context())
		c.awaitState("192.0.2.8:443", "DOWN")
		n.list("192.0.2.1")
		c.awaitState("192.0.2.1:443", "READY")
	})
}

func TestDiscoveredServersAreCached(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all, dir := servers(t, 3), t.TempDir()+"/kuberelay"
		discovering := func(o *Options) {
			o.Directory, o.Config.Discovery = dir, config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Hour}
		}
		all[0].SetEndpoints(all[0].Addr, all[1].Addr, all[2].Addr)
		first := run(t, all[:1], discovering)
		first.awaitState(all[1].Addr, "READY")
		first.Close()

		all[0].Down()
		all[1].SetEndpoints(all[1].Addr, all[2].Addr)
		all[2].SetCertificate(fakeapi.WrongName)
		next := run(t, all[:1], discovering)
		next.awaitState(all[1].Addr, "READY")
		next.awaitState(all[2].Addr, "MISCONFIGURED")
		next.Close()

		other := run(t, servers(t, 1), discovering)
		if got := other.cache.Load(other.kubeconfig.Endpoint()).Addresses; slices.Contains(got, all[1].Addr) {
			t.Errorf("another cluster has the servers %v", got)
		}
		if got := run(t, all[:1], func(o *Options) { o.Directory = dir }).IDs(); len(got) != 1 {
			t.Errorf("without discovery, the upstreams are %v", got)
		}
	})
}
