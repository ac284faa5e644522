package cluster

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestConnectNeedsAServerThatResponds(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		all[0].Down()
		if err := run(t, all).Connect(t.Context()); err != nil {
			t.Errorf("one of two servers is down: %v", err)
		}
		err := run(t, all[:1]).Connect(t.Context())
		if err == nil || !strings.Contains(err.Error(), all[0].Addr+" is DOWN") {
			t.Errorf("the only server is down: %v, want its state", err)
		}

		unprobed, _ := unstarted(t)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := unprobed.Connect(ctx); !errors.Is(err, context.Canceled) {
			t.Errorf("before any probe: %v, want the end of the context", err)
		}
	})
}

func TestConnectEndsDespiteAPanic(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		all[0].Down()
		planted := plant.At(t, "first connection")
		if err := run(t, all).Connect(t.Context()); err == nil {
			t.Error("connected to a server that is down")
		}
		planted.Await()
	})
}

func TestTheFallbackGoesByNameWhenNoAddressWorks(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c, n := runWithDNS(t)
		n.list("192.0.2.2", "192.0.2.3")
		c.awaitResolved(0, "192.0.2.2 192.0.2.3")
		for _, ip := range []string{"192.0.2.2", "192.0.2.3"} {
			n.servers[ip].Down()
			c.ProbeNow("")
			c.awaitState(ip+":443", "DOWN")
		}
		n.servers["localhost"].Handle("/here", fakeapi.Text(200, "by name"))
		if body, code, err := c.route.Get(t.Context(), "/here", "text/plain"); code != http.StatusOK ||
			string(body) != "by name" {
			t.Errorf("%d %s, %v", code, body, err)
		}
		if u := c.Fallback([]string{"192.0.2.2:443", "192.0.2.3:443", "localhost:443"}); u != nil {
			t.Errorf("%s is tried twice", u.ID)
		}
	})
}

func TestTheFallbackSkipsAnAddressOfAnotherCluster(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		c, id := run(t, all, frequentProbes), all[0].Addr
		c.awaitState(all[1].Addr, "READY")
		all[0].Handle(kubeSystem, namespaceWith("other"))
		c.awaitState(id, "MISCONFIGURED")
		all[1].Down()
		c.awaitState(all[1].Addr, "DOWN")
		if u := c.Fallback(nil); u != nil {
			t.Errorf("the fallback goes to %s", u.ID)
		}
		_, port, _ := strings.Cut(id, ":")
		if conn, err := c.dialName(t.Context(), "tcp4", "localhost:"+port); !errors.Is(err, errWrongCluster) {
			t.Errorf("by a name: %v, %v", conn, err)
		}

		all[0].Handle(kubeSystem, fakeapi.Text(500, "")) // it no longer says which cluster it is
		all[0].Down()
		c.awaitState(id, "DOWN")
		all[0].Up()
		c.wantRefused(id, "has belonged to another cluster")
	})
}

func TestAHiddenUIDIsRequestedAgain(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		all[0].Handle(kubeSystem, fakeapi.Status(403, "Forbidden", "no role yet", 0))
		c := run(t, all, frequentProbes)
		c.await("the UID is hidden", func() bool { return c.Report(noPeer).UIDHidden })
		all[0].Handle(kubeSystem)
		c.await("the UID is known", func() bool { return c.Report(noPeer).UID == "fakeapi" })
	})
}

func TestCheckAliveDetectsADeadServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		c, id := run(t, all), all[0].Addr
		c.await("a living server", func() bool { alive, _ := c.Probe(t.Context(), id); return alive })
		all[0].Down()
		if alive, _ := c.Probe(t.Context(), id); alive {
			t.Error("a dead server is alive")
		}
	})
}

func TestAnEgressProxyThatRefusesIsNamed(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		c, _ := runWithDNS(t, func(r *rest.Config) {
			r.Proxy = http.ProxyURL(&url.URL{Scheme: "http", Host: "192.0.2.9:3128"})
		})
		if err := c.Connect(t.Context()); err == nil ||
			!strings.Contains(err.Error(), "egress proxy 192.0.2.9:3128: connection refused") {
			t.Errorf("got %v", err)
		}
	})
}

func TestANameIsDialledAtAnAddressThatHadAPortalsCertificate(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 1)
		all[0].SetCertificate(fakeapi.WrongName)
		c := run(t, all)
		c.awaitState(all[0].Addr, "MISCONFIGURED")
		_, port, _ := strings.Cut(all[0].Addr, ":")
		conn, err := c.dialName(t.Context(), "tcp4", "localhost:"+port)
		if err != nil {
			t.Fatal(err)
		}
		conn.Close()
	})
}

func TestAfterARestartANameStillSkipsAnAddressOfAnotherCluster(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all, user := refusingCertificates(t)
		id := all[0].Addr
		directory := t.TempDir()
		cached := func(o *Options) { o.Directory = directory }
		origin := run(t, all, user, cached).Origin()
		discovery.Cache{Directory: directory}.SaveExcluded(origin, verify.Exclusions{All: []string{id}, Foreign: []string{id}})

		c := run(t, all, user, cached)
		_, port, _ := strings.Cut(id, ":")
		if conn, err := c.dialName(t.Context(), "tcp4", "localhost:"+port); !errors.Is(err, errWrongCluster) {
			t.Errorf("by a name: %v, %v", conn, err)
		}
	})
}
