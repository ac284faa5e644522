package cluster

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// The advertised host's certificate is for localhost and 127.0.0.1. If the kubeconfig has no CA, the test's
// roots act as the system's CAs.
func TestTheCertificateNameOfAnAdvertisedHost(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		host := servers(t, 1)[0]
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(host.CAPEM)
		advertised := hosts.NewService([]string{host.URL}, nil).Members()
		for _, c := range []struct {
			name, server, serverName string
			ca                       []byte
			trusted                  bool
		}{
			{"the kubeconfig's CA is trusted for any name", "bastion.example.org", "", host.CAPEM, true},
			{"also with a tls-server-name", "10.1.0.1", "bastion.example.org", host.CAPEM, true},
			{"the system's roots are not", "bastion.example.org", "", nil, false},
			{"but for the kubeconfig's server name", "localhost:1", "", nil, true},
			{"or its tls-server-name", "10.1.0.1", "localhost", nil, true},
		} {
			e := &auth.Endpoint{
				URL: &url.URL{Scheme: "https", Host: c.server}, TLS: &tls.Config{RootCAs: roots, ServerName: c.serverName},
				Authority: c.ca,
			}
			members := map[string]*member{}
			id := addHosts(members, nil, e, advertised)[0]
			err := tls.Client(testnet.Dial(t, id), members[id].tls).Handshake()
			if c.trusted && err != nil || !c.trusted && !errors.As(err, new(x509.HostnameError)) {
				t.Errorf("%s: %v", c.name, err)
			}
		}
	})
}

// serveReport makes a fake API server respond to probes as a host does.
func serveReport(s *fakeapi.Server, r hosts.Report, list ...*fakeapi.Server) {
	for _, h := range list {
		r.Hosts = append(r.Hosts, hosts.Host{URL: h.URL})
	}
	s.Handle("/readyz", fakeapi.JSON(http.StatusOK, r))
	s.Handle("/livez", fakeapi.JSON(http.StatusOK, r))
}

func TestAClusterFollowsTheReportsOfHosts(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all, directory := servers(t, 3), t.TempDir()
		id := func(i int) string { return strings.TrimPrefix(all[i].URL, "https://") }
		prod := hosts.Report{Cluster: "prod", UID: "u"}
		serveReport(all[0], prod, all...)
		serveReport(all[1], prod, all[1])
		serveReport(all[2], hosts.Report{Cluster: "staging"}, all[2], &fakeapi.Server{URL: "https://127.0.0.1:1"})
		all[0].Handle(hosts.GroupsPath, fakeapi.Text(200,
			`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`))
		all[1].Handle(hosts.GroupsPath, fakeapi.Text(200,
			`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`))
		withCache := func(o *Options) {
			o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Minute}
			o.Config.HealthCheck.Interval, o.Directory = 100*time.Millisecond, directory
		}
		c := run(t, all[:1], withCache)
		c.awaitState(id(1), "READY")
		c.awaitState(id(2), "MISCONFIGURED")
		c.await("the host's groups", func() bool { return c.groups.Own("example.org", "v1") })

		serveReport(all[1], hosts.Report{Cluster: "prod", UID: "u", Problem: hosts.CutOff}, all[1])
		c.awaitCall("cut " + id(1))
		serveReport(all[1], hosts.Report{Cluster: "prod", UID: "u", Problem: hosts.Degraded}, all[1])
		c.awaitState(id(1), "DEGRADED")
		if ids := c.IDs(); len(ids) != 3 {
			t.Errorf("upstreams %v: the list of a refused host counts", ids)
		}
		serveReport(all[0], prod, all[:2]...)
		c.await("the refused host is forgotten", func() bool { return !slices.Contains(c.IDs(), id(2)) })
		for _, r := range all[0].Requests() {
			if r.Target == endpoints.Path || r.Target == "/version" || strings.Contains(r.Target, "kube-system") {
				t.Errorf("a host was asked for %s", r.Target)
			}
		}

		for name, next := range map[string]struct {
			ca   []byte
			mode config.DiscoveryMode
			want int
		}{
			"the next process":                  {all[0].CAPEM, config.DiscoverEndpoints, 2},
			"one without discovery":             {all[0].CAPEM, config.DiscoverNone, 1},
			"one with another cluster's server": {fakeapi.NewCA(t).PEM, config.DiscoverEndpoints, 1},
		} {
			load := func() (*rest.Config, error) {
				return &rest.Config{Host: all[0].URL, CAData: next.ca}, nil
			}
			c := build(t, load, withCache, func(o *Options) { o.Config.Discovery.Mode = next.mode })
			if ids := c.IDs(); len(ids) != next.want {
				t.Errorf("%s has the upstreams %v, want %d", name, ids, next.want)
			}
			if wait := c.Outage(nil).Wait; wait != (next.want > 1) {
				t.Errorf("%s: requests wait for the first probe of a cached host: %v", name, wait)
			}
		}
	})
}

func TestAHostReportsOnItsCluster(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		api := servers(t, 1)
		c := run(t, api, func(o *Options) { o.Config.HealthCheck.Interval = 100 * time.Millisecond })
		c.await("a report with the UID", func() bool {
			r := c.Report(noPeer)
			return r.Cluster == "test" && r.UID != "" && r.Problem == ""
		})
		api[0].FailReadyz("etcd")
		c.await("degraded", func() bool { return c.Report(noPeer).Problem == hosts.Degraded })
		api[0].Down()
		c.await("cut off", func() bool { return c.Report(noPeer).Problem == hosts.CutOff })
	})
}

func TestARemovedHostIsNoUpstreamEvenIfItIsTheKubeconfigsServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all, directory := servers(t, 2), t.TempDir()
		left := []string{strings.TrimPrefix(all[1].URL, "https://")}
		for _, s := range all {
			serveReport(s, hosts.Report{Cluster: "prod", UID: "u"}, all...)
		}
		withCache := func(o *Options) {
			o.Config.Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: time.Minute}
			o.Config.HealthCheck.Interval, o.Directory = 100*time.Millisecond, directory
		}
		c := run(t, all[:1], withCache)
		c.awaitState(left[0], "READY")
		if known := KnownHosts(c.kubeconfig.Endpoint(), nil, directory); len(known) != 2 ||
			known[0].URL.String() != all[0].URL {
			t.Errorf("commands use %+v, want both hosts", known)
		}
		serveReport(all[1], hosts.Report{Cluster: "prod", UID: "u", Removed: []string{all[0].URL}}, all[1])
		c.await("the removal", func() bool { return slices.Equal(c.IDs(), left) })

		next := run(t, all[:1], withCache)
		if next.awaitState(left[0], "READY"); !slices.Equal(next.IDs(), left) {
			t.Errorf("the next process has the upstreams %v", next.IDs())
		}
		if known := KnownHosts(c.kubeconfig.Endpoint(), []string{all[0].URL}, directory); len(known) != 1 ||
			known[0].URL.String() != all[1].URL {
			t.Errorf("commands use %+v, want the other host", known)
		}
	})
}

func TestAProxyPrefersNoneOfTheHostsThatItsUserHasNamed(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		all, clients := servers(t, 2), 0
		for _, s := range all {
			serveReport(s, hosts.Report{Cluster: "prod", UID: "u"}, all...)
		}
		c := run(t, all, func(o *Options) { o.Personal, o.Config.Discovery.Mode = true, config.DiscoverNone })
		c.await("a client at the second host", func() bool {
			clients++
			a, ok := c.pool.Pick(balancer.Request{Key: strconv.Itoa(clients)})
			if ok {
				defer a.Done()
			}
			return ok && "https://"+a.ID() == all[1].URL && c.group.State(c.IDs()[0]) == health.Ready
		})
	})
}

// Few clients may list APIServices. That 403 must not hide that the host will have the list later.
func TestAHostThatFailsToListGroupsIsAskedAgain(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const apiServices = "/apis/apiregistration.k8s.io/v1/apiservices"
		host := servers(t, 1)
		serveReport(host[0], hosts.Report{Cluster: "prod", UID: "u"}, host...)
		host[0].Handle(apiServices, fakeapi.Text(http.StatusForbidden, ""))
		c := run(t, host)
		c.await("the host's report", c.hosts.upstreams.Any)
		for status, want := range map[int]int{
			http.StatusNotFound:        http.StatusForbidden,
			http.StatusTooManyRequests: http.StatusTooManyRequests,
			http.StatusGatewayTimeout:  http.StatusGatewayTimeout,
		} {
			host[0].Handle(hosts.GroupsPath, fakeapi.Text(status, ""))
			if _, got, err := c.hosts.get(t.Context(), apiServices, "application/json"); got != want {
				t.Errorf("after the host's %d: %d, %v; want %d", status, got, err, want)
			}
		}
	})
}
