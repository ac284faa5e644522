package cluster

import (
	"context"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/internal/relay/route"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/firewall"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const kubeSystem = "/api/v1/namespaces/kube-system"

func namespaceWith(uid string) http.Handler {
	return fakeapi.Text(200, `{"metadata":{"name":"kube-system","uid":"`+uid+`"}}`)
}

func frequentProbes(o *Options) { o.Config.HealthCheck.Interval = 100 * time.Millisecond }
func rareProbes(o *Options)     { o.Config.HealthCheck.Interval = time.Hour }
func discovering(o *Options) {
	o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Minute}
}

// write sends a request to an upstream over a new connection, whatever the upstream's state.
func (c *cluster) write(id string) error { return c.writeTo(c.member(id)) }

func (c *cluster) writeTo(m *member) error {
	u := m.upstream
	resp, err := u.Own().Do(c.t.Context(), &httpclient.Request{
		Method: http.MethodDelete, Target: "/api/v1/pods/p", Host: u.URL.Host, Header: http.Header{}, Close: true,
		Fresh: true,
	})
	if err == nil {
		resp.Body.Close()
	}
	return err
}

// wantRefused waits until the status has the reason, and checks that nothing can be sent.
func (c *cluster) wantRefused(id, reason string) {
	c.t.Helper()
	var m *member // saved, because a refused route may be removed at any moment
	c.await(id+" is refused: "+reason, func() bool {
		m = c.member(id)
		s, _ := c.group.Status(id)
		return m != nil && strings.Contains(s.Reason+s.LastError, reason)
	})
	if c.writeTo(m) == nil {
		c.t.Errorf("%s got a request", id)
	}
	if conn, err := m.connect(c.t.Context()); err == nil {
		conn.Close()
		c.t.Errorf("%s can be reached by passthrough listeners and peers", id)
	}
}

func (c *cluster) awaitUnverified(id string) {
	c.t.Helper()
	m := c.member(id)
	c.await("the verification has ended", func() bool { return !m.verified() })
}

func TestAnUnverifiedAddressGetsNoRequest(t *testing.T) {
	for name, test := range map[string]struct {
		response http.Handler
		reason   string
	}{
		"of another cluster":   {namespaceWith("other"), "belongs to another cluster"},
		"that throttles":       {fakeapi.Text(429, ""), "HTTP 429"},
		"that fails":           {fakeapi.Text(500, ""), "HTTP 500"},
		"that is a web server": {fakeapi.Text(200, "<html>"), "does not return a namespace"},
		"that forbids":         {fakeapi.Text(403, ""), "HTTP 403"},
	} {
		for _, source := range []string{"flag", "discovery"} {
			testnet.Run(t, name+", by "+source, func(t *testing.T) {
				all := servers(t, 2)
				id := all[1].Addr
				all[1].Handle(kubeSystem, test.response)
				all[0].SetEndpoints(all[0].Addr, id)
				var c *cluster
				if source == "flag" {
					c = run(t, all, frequentProbes)
				} else {
					c = run(t, all[:1], frequentProbes, discovering)
					c.awaitCall("changed")
				}
				c.ConsiderPeers(id, gossip.Observation{State: gossip.StateReady}, gossip.StateReady)
				c.wantRefused(id, test.reason)

				all[1].Handle(kubeSystem)
				c.awaitState(id, "READY")
				if err := c.write(id); err != nil {
					t.Errorf("after verification: %v", err)
				}
			})
		}
	}
}

func TestADiscoveredServerIsVerifiedWhenThePrimaryCannotServe(t *testing.T) {
	for name, takeOut := range map[string]func(*cluster, *fakeapi.Server){
		"it is drained": func(c *cluster, s *fakeapi.Server) { c.SetDrained([]string{s.Addr}) },
		"it belongs to another cluster": func(c *cluster, s *fakeapi.Server) {
			s.Handle(kubeSystem, namespaceWith("other"))
			c.member(s.Addr).record.Invalidate(time.Now())
			c.await("it is MISCONFIGURED", func() bool {
				c.ProbeNow(s.Addr)
				status, _ := c.group.Status(s.Addr)
				return isWrongCluster(status)
			})
		},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			all := servers(t, 2)
			all[0].SetEndpoints(all[0].Addr, all[1].Addr)
			c := run(t, all[:1], rareProbes, discovering)
			for _, s := range all {
				c.awaitState(s.Addr, "READY")
			}
			c.await("the discovered server is verified", c.member(all[1].Addr).verified)
			takeOut(c, all[0])
			for _, s := range all {
				c.member(s.Addr).record.Invalidate(time.Now()) // as after idle mode
			}
			if err := c.write(all[1].Addr); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestAnAddressOfANameAndARouteThroughAPeerNeedVerification(t *testing.T) {
	testnet.Run(t, "DNS", func(t *testing.T) {
		c, n := runWithDNS(t)
		c.awaitState("localhost:443", "READY")
		n.servers["192.0.2.2"].Handle(kubeSystem, namespaceWith("other"))
		n.list("192.0.2.1", "192.0.2.2")
		c.names.Lookup = n.lookup
		c.names.Resolve(t.Context(), time.Now())
		c.wantRefused("192.0.2.2:443", "belongs to another cluster")
		c.awaitState("192.0.2.1:443", "READY")
	})
	testnet.Run(t, "relay", func(t *testing.T) {
		all, peers := servers(t, 2), newPeers(t)
		all[1].Handle(kubeSystem, namespaceWith("other"))
		peers.offer("peer")
		c := run(t, all[:1], peers.connect, func(o *Options) {
			dial := o.Relay.Dial // in the peer's network, the address is another server's
			o.Relay.Dial = func(ctx context.Context, peer relay.Peer, cluster, _ string) (net.Conn, error) {
				return dial(ctx, peer, cluster, all[1].Addr)
			}
		})
		c.awaitState(all[0].Addr, "READY")
		peers.firewall.Set(firewall.Refuse, all[0].Addr)
		c.ProbeNow("")
		c.wantRefused(route.ID(all[0].Addr, "peer"), "belongs to another cluster")
	})
}

// The next regular probe is an hour away, so the server is still READY when the request comes.
func TestAReassignedAddressGetsNoNewConnection(t *testing.T) {
	for name, i := range map[string]int{"the kubeconfig's server": 0, "another server": 1} {
		testnet.Run(t, name, func(t *testing.T) {
			all := servers(t, 2)
			c, id := run(t, all, rareProbes), all[i].Addr
			c.awaitState(all[0].Addr, "READY")
			c.awaitState(all[1].Addr, "READY")
			c.await("no probe is under way", func() bool { return c.member(id).probing.Load() == 0 })
			all[i].Handle(kubeSystem, namespaceWith("other"))
			all[i].CutConnections()
			c.awaitUnverified(id)
			if err := c.write(id); err == nil || !strings.Contains(err.Error(), "belongs to another cluster") {
				t.Errorf("the request ended with %v", err)
			}
			c.awaitState(id, "MISCONFIGURED")
		})
	}
}

func TestAServerThatHasRestartedIsVerifiedForTheWaitingRequest(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c, id := run(t, all, rareProbes), all[1].Addr
		c.awaitState(id, "READY")
		all[1].CutConnections()
		c.awaitUnverified(id)
		if err := c.write(id); err != nil {
			t.Error(err)
		}
	})
}

func TestAServerThatThrottlesStaysVerifiedAndIsNotAskedAgain(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c, id := run(t, all, frequentProbes), all[1].Addr
		c.awaitState(id, "READY")
		all[1].Handle(kubeSystem, fakeapi.Respond(429, "", "Retry-After", "60"))
		all[1].Take()
		all[1].Await(kubeSystem, 1)
		all[1].Await("/readyz", len(all[1].Requests("/readyz"))+12) // one of them is over a new connection
		if err := c.write(id); err != nil || len(all[1].Requests(kubeSystem)) != 1 {
			t.Errorf("the request ended with %v, and the server was asked %d times", err, len(all[1].Requests(kubeSystem)))
		}
	})
}

func TestTheOnlyServerIsUsedAsKubectlUsesIt(t *testing.T) {
	for name, response := range map[string]http.Handler{
		"another UID": namespaceWith("other"), "a 429": fakeapi.Text(429, ""), "no response": fakeapi.Never(),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			all := servers(t, 1)
			c, id := run(t, all, frequentProbes), all[0].Addr
			c.awaitState(id, "READY")
			all[0].Handle(kubeSystem, response)
			all[0].CutConnections()
			all[0].Await(kubeSystem, 2)
			if err := c.write(id); err != nil {
				t.Error(err)
			}
		})
	}
}

func TestTheLastOfSeveralAddressesStillNeedsVerification(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[0].SetEndpoints(all[0].Addr, all[1].Addr)
		c, id := run(t, all[:1], discovering, frequentProbes), all[0].Addr
		c.awaitState(all[1].Addr, "READY")
		if err := c.discovery.Adopt(c.kubeconfig.Endpoint(), discovery.ServerList{Addresses: []string{id}}); err != nil {
			t.Fatal(err)
		}
		c.DropUnlisted(all[1].Addr)
		c.await("the other server is removed", func() bool { return len(c.members.all()) == 1 })
		all[0].Handle(kubeSystem, namespaceWith("other"))
		all[0].CutConnections()
		c.wantRefused(id, "belongs to another cluster")
	})
}

func TestAConfiguredServerThatIsDownCountsAsASecondAddress(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[1].Down()
		c, id := run(t, all, frequentProbes), all[0].Addr
		c.awaitState(id, "READY")
		all[0].Handle(kubeSystem, namespaceWith("other"))
		all[0].CutConnections()
		c.wantRefused(id, "belongs to another cluster")
	})
}

func TestFollowingARebuiltClusterIsLogged(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c := run(t, all, frequentProbes)
		c.await("the UID is known", func() bool { return c.Report(noPeer).UID != "" })
		before := c.Report(noPeer).UID
		all[0].Handle(kubeSystem, namespaceWith("other"))
		all[0].CutConnections()
		c.await("a warning with both UIDs", func() bool {
			return c.logs.FilterMessageSnippet("leads to another cluster").
				FilterField(zap.String("uid", "other")).FilterField(zap.String("previous", before)).Len() == 1
		})
	})
}

func TestServersOfAClusterThatHidesItsUIDAreUsed(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		for _, s := range all {
			s.Handle(kubeSystem, fakeapi.Status(403, "Forbidden", "no", 0))
		}
		c := run(t, all)
		c.awaitState(all[1].Addr, "READY")
		if r := c.Report(noPeer); c.write(all[1].Addr) != nil || !r.UIDHidden || r.Problem != "" {
			t.Errorf("report %+v", r)
		}
	})
}

func TestCachedAddressesAreComparedWithTheCachedUID(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all, directory := servers(t, 3), t.TempDir()
		all[0].SetEndpoints(all[0].Addr, all[1].Addr, all[2].Addr)
		withCache := func(o *Options) { o.Directory = directory }
		c := run(t, all[:1], discovering, withCache)
		c.awaitState(all[1].Addr, "READY")
		c.Close()

		all[0].Down()
		all[1].Handle(kubeSystem, namespaceWith("other"))
		all[2].Handle(kubeSystem, fakeapi.Text(500, "")) // so that the foreign server returns its UID first
		c = run(t, all[:1], discovering, withCache)
		c.wantRefused(all[1].Addr, "belongs to another cluster")
		all[2].Handle(kubeSystem)
		c.awaitState(all[2].Addr, "READY")
	})
}

func TestAnAddressMustBeWhatItWasListedAs(t *testing.T) {
	testnet.Run(t, "an advertised host that is an API server", func(t *testing.T) {
		all := servers(t, 2)
		serveReport(all[0], hosts.Report{Cluster: "prod", UID: "fakeapi"}, all...)
		run(t, all[:1], discovering).wantRefused(all[1].Addr, "does not respond as one")
	})
	testnet.Run(t, "a discovered API server that is a host", func(t *testing.T) {
		all := servers(t, 2)
		all[0].SetEndpoints(all[0].Addr, all[1].Addr)
		serveReport(all[1], hosts.Report{Cluster: "prod", UID: "fakeapi"})
		run(t, all[:1], discovering).wantRefused(all[1].Addr, "but is a kuberelay host")
	})
}

// Being READY does not verify a host that reports no UID.
func TestAHostThatDoesNotKnowItsClusterYetGetsNoRequest(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		id := all[1].Addr
		serveReport(all[0], hosts.Report{Cluster: "prod", UID: "prod"}, all...)
		serveReport(all[1], hosts.Report{Cluster: "prod"}, all...)
		c := run(t, all[:1], discovering, frequentProbes)
		c.wantRefused(id, "does not know its cluster's UID yet")
		serveReport(all[1], hosts.Report{Cluster: "prod", UID: "prod"}, all...)
		c.awaitState(id, "READY")
		serveReport(all[1], hosts.Report{Cluster: "prod", UIDHidden: true}, all...)
		c.wantRefused(id, "the host reports no UID")
	})
}

func TestAHostSaysThatItDoesNotKnowItsClusterYet(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		c := build(t, func() (*rest.Config, error) { return &rest.Config{Host: "https://127.0.0.1:1"}, nil })
		if r := c.Report(noPeer); r.Problem != hosts.Unidentified {
			t.Errorf("report %+v", r)
		}
	})
}

// A firewall or a lost machine closes no connection, so the probes' connection does not reveal it.
func TestAServerThatMayHaveEndedIsNoLongerVerified(t *testing.T) {
	probe := func(kind health.ResultKind) func(*cluster, *member) {
		return func(c *cluster, m *member) {
			check, _ := m.record.BeginProbe()
			c.prober.verify(c.t.Context(), m, check, verify.Probe{Kind: kind, Regular: true})
		}
	}
	become := func(state health.State) func(*cluster, *member) {
		return func(c *cluster, m *member) {
			c.onTransition(health.Transition{ID: m.upstream.ID, To: state, Cause: health.Timeout})
		}
	}
	for name, test := range map[string]struct {
		event    func(*cluster, *member)
		verified bool
	}{
		"a probe times out":       {probe(health.Timeout), true},
		"a connection is refused": {probe(health.Refused), false},
		"a connection times out":  {probe(health.ConnectTimeout), false},
		"it becomes DEGRADED":     {become(health.Degraded), true},
		"it becomes DOWN":         {become(health.Down), false},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			c, id := unstarted(t)
			m := c.member(id)
			check := m.record.BeginRead(false)
			check.SetUID("prod", health.IdentityError{}, source.Identity{}, time.Now())
			if err := c.finishCheck(m, check); err != nil || !m.verified() {
				t.Fatalf("the server is not verified at first: %v", err)
			}
			if test.event(c, m); m.verified() != test.verified {
				t.Errorf("verified: %t, want %t", !test.verified, test.verified)
			}
		})
	}
}

// An exec plugin can return a new client certificate in the middle of a probe. That replaces the
// member, but the old member's probe still opens the connection that later probes reuse.
func TestAProbeConnectionOfAReplacedMemberStillVerifies(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c, id := buildWithServers(t, all), all[0].Addr
		old := c.member(id)
		old.generation++
		if err := c.members.refresh(); err != nil || c.member(id).upstream == old.upstream {
			t.Fatalf("the member was not replaced: %v", err)
		}
		c.readUID(t.Context(), old)
		r := c.prober.Probe(t.Context(), old.target(), "/readyz", false)
		if !c.member(id).verified() {
			t.Errorf("the server is not verified after the probe %+v", r)
		}
	})
}

func TestAProbeThatOutlivesItsKubeconfigDoesNotCountAgainstTheServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c, id := buildWithServers(t, all), all[0].Addr
		old := c.member(id)
		c.prober.Probe(t.Context(), old.target(), "/readyz", false)
		check, _ := old.record.BeginProbe()
		old.identity.origin = "the previous CA"
		if err := c.members.refresh(); err != nil || c.member(id).record == old.record {
			t.Fatalf("the member was not replaced: %v", err)
		}
		passed := health.Result{Kind: health.Pass, Code: http.StatusOK, CredentialErr: errKubeconfigChanged}
		identity := c.prober.verify(t.Context(), old, check, verify.Probe{Result: passed, Regular: true})
		if r := identity.apply(passed, verify.CredentialUntested); r.Kind != health.Local {
			t.Errorf("the probe's result is %v (%v), want one that says nothing about the server", r.Kind, r.Err)
		}
	})
}

func TestA429AtStartupDoesNotDelayVerification(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[1].Handle(kubeSystem, fakeapi.Respond(429, "", "Retry-After", "60"))
		c := buildWithServers(t, all)
		if err := c.CheckIdentity(t.Context()); err != nil {
			t.Fatal(err)
		}
		all[1].Handle(kubeSystem)
		for _, s := range all {
			m := c.member(s.Addr)
			if r := c.prober.Probe(t.Context(), m.target(), "/readyz", false); !m.verified() {
				t.Errorf("%s is not verified after its first probe: %v", s.Addr, r.Err)
			}
		}
	})
}
