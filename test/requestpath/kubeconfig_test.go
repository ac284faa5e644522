//go:build !race

package requestpath_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"
	"k8s.io/client-go/tools/clientcmd/api"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/kube/pin"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// setting is what a kubeconfig has besides a server and its CA. The servers cannot be used without it.
type setting struct {
	proxy, proxyName string // the scheme of proxy-url, and the name in the proxy's certificate
	serverName       string
	certificate      bool
	path             string
	beyondClientGo   bool // client-go cannot use this kubeconfig
}

func TestEveryConnectionHonoursTheKubeconfig(t *testing.T) {
	const service = "kubernetes.default.svc"
	for name, s := range map[string]setting{
		"an http proxy":        {proxy: "http"},
		"an https proxy":       {proxy: "https", proxyName: "127.0.0.1"},
		"a socks5 proxy":       {proxy: "socks5"},
		"tls-server-name":      {serverName: service},
		"a client certificate": {certificate: true},
		"a path in server":     {path: "/k8s/clusters/c-1"},

		"an https proxy that has the tls-server-name":   {proxy: "https", proxyName: service, serverName: service},
		"an https proxy that lacks the tls-server-name": {proxy: "https", proxyName: "127.0.0.1", serverName: service, beyondClientGo: true},
	} {
		for connection, use := range map[string]func(*site){
			"client-go":                       (*site).clientGo,
			"requests":                        (*site).requests,
			"probes":                          (*site).probes,
			"test reads":                      (*site).testReads,
			"discovery":                       (*site).discovery,
			"the examination of servers":      (*site).examination,
			"the identity check":              (*site).identityCheck,
			"the identity check of a new URL": (*site).newURL,
			"token requests":                  (*site).tokenRequests,
			"doctor":                          (*site).doctor,
		} {
			t.Run(name+"/"+connection, func(t *testing.T) {
				t.Parallel()
				use(newSite(t, s))
			})
		}
	}
}

func (s *site) clientGo() {
	c := s.restConfig()
	client, err := rest.HTTPClientFor(c)
	s.must(err)
	r, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, c.Host+pod, nil)
	s.must(err)
	r.Close = true
	resp, err := client.Do(r)
	if (err != nil) != s.beyondClientGo {
		s.t.Fatalf("error %v, want one: %t", err, s.beyondClientGo)
	}
	if err == nil {
		resp.Body.Close()
		s.awaitRequest(pod, s.servers...)
	}
}

func (s *site) requests() {
	r := s.serve()
	wantResponse(s.t, r.Do("GET", pod, ""), 200, podJSON)
	wantResponse(s.t, r.Do("PUT", pod, podJSON), 200, podJSON)
	r.Handle("GET "+testdaemon.PortForward, fakeapi.Upgrade("hi"))
	s.must(testdaemon.EchoThroughTunnel(r, testdaemon.PortForward, "hi", []byte("ping")))
}

func (s *site) probes() {
	s.serve()
	for _, server := range s.servers {
		s.awaitRequest("/readyz", server)
	}
}

// A server with a stream gets storage reads.
func (s *site) testReads() {
	r := s.serve(testdaemon.QuickProbes, testdaemon.EndingStreams)
	r.Handle("GET "+pods, testdaemon.StaysOpen("application/json", ""))
	open(s.t, r, pods+"?watch=1")
	s.awaitRequest(clusteruid.Path, s.servers...)
}

func (s *site) discovery() {
	r := s.serve()
	s.servers[0].Down()
	wantResponse(s.t, r.Do("GET", pod, ""), 200, podJSON)
}

func (s *site) examination() {
	k, err := auth.OpenKubeconfig(auth.KubeconfigOptions{Load: func() (*rest.Config, error) { return s.restConfig(), nil }})
	s.must(err)
	defer k.Close()
	primary := endpoints.Server{URL: k.Endpoint().URL, TLS: k.Endpoint().TLS, Proxy: k.Endpoint().Proxy}
	listed := s.servers[1]
	foreign := func(ctx context.Context, previous bool) bool {
		return primary.Foreign(ctx, []string{listed.Addr}, previous)
	}
	// On a busy machine, an examination may time out.
	testdaemon.Eventually(s.t, "the cluster's server is recognised", func() bool { return !foreign(s.t.Context(), true) })
	for _, q := range listed.Await("GET /livez", 1) {
		if q.User != "" || q.Header.Get("Authorization") != "" {
			s.t.Errorf("the examination has sent a credential: %+v", q)
		}
	}
	listed.SetCertificate(fakeapi.OtherCA)
	testdaemon.Eventually(s.t, "another CA is recognised", func() bool { return foreign(s.t.Context(), false) })
	s.abandon(listed, 1, func(ctx context.Context) {
		for ctx.Err() == nil {
			foreign(ctx, false)
		}
	})
}

func (s *site) identityCheck() {
	s.serve()
	for _, server := range s.servers {
		s.awaitRequest(clusteruid.Path+"?resourceVersion=0", server)
	}
}

func (s *site) newURL() {
	c := s.restConfig()
	pinned := pin.NewCluster(pin.Options{
		Load: func() (*rest.Config, error) { return rest.CopyConfig(c), nil },
		UID:  func() string { return "fakeapi" }, Log: zap.NewNop(),
	})
	for _, server := range s.servers[:2] {
		c.Host = s.url(server)
		polling.Schedule{Interval: 100 * time.Millisecond, Timeout: time.Minute}.Retry(s.t, func() error {
			_, err := pinned.Load(s.t.Context())
			return err
		})
	}
	s.awaitRequest(clusteruid.Path+"?resourceVersion=0", s.servers[1])
	c.Host = s.url(s.servers[2])
	s.abandon(s.servers[2], 1, func(ctx context.Context) { pinned.Load(ctx) })
}

func (s *site) tokenRequests() {
	r := s.serve()
	r.URL = "http://" + r.Daemon.Addr("shared").String()
	r.Handle(pod, fakeapi.Token(issuedToken, fakeapi.Text(200, podJSON)))
	wantResponse(s.t, r.Do("GET", pod, "", "Authorization", "Bearer "+testdaemon.AliceToken), 200, podJSON)
}

func (s *site) doctor() {
	options := doctor.Options{File: s.config, Timeout: time.Minute}
	found := doctor.Run(s.t.Context(), options)
	if !slices.ContainsFunc(found, func(f doctor.Finding) bool { return f.Text == "failover between 2 API servers" }) {
		s.t.Fatalf("no failover in %+v", found)
	}
	s.awaitRequest(tokenPath, s.servers...)
	// The first connection only tests the network.
	s.abandon(s.servers[0], 2, func(ctx context.Context) { doctor.Run(ctx, options) })
}

const (
	tokenPath   = "/api/v1/namespaces/n/serviceaccounts/s/token"
	issuedToken = "issued-token"
	siteConfig  = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: c, kubeconfig: {path: %[1]q}}]
credentials:
- {name: own, kubeconfig: {path: %[1]q}}
- {name: issued, serviceAccountToken: {credential: own, cluster: c, namespace: "n", serviceAccount: s}}
policies: [{name: p, rules: [{verbs: [get], apiGroups: [""], resources: [pods]}]}]
clients: [{name: alice, match: [{tokenSHA256: %[2]q}], grants: [{cluster: c, credential: issued, policy: p}]}]
listeners:
- {name: proxy, address: "127.0.0.1:0", mode: single, cluster: c, appendServerPath: true}
- {name: shared, address: "127.0.0.1:0", mode: shared, cluster: c, identify: [bearer]}
`
)

// site is a cluster that needs a setting. Its first server is the kubeconfig's, and stands for a load
// balancer: the cluster lists only the other two.
type site struct {
	setting
	t                  *testing.T
	servers            []*fakeapi.Server
	egress             *fakeapi.EgressProxy
	kubeconfig, config string // paths
}

func newSite(t *testing.T, with setting) *site {
	dir := t.TempDir()
	s := &site{setting: with, t: t, kubeconfig: filepath.Join(dir, "kubeconfig"), config: filepath.Join(dir, "config.yaml")}
	ca := fakeapi.NewCA(t)
	for range 3 {
		s.servers = append(s.servers, fakeapi.New(t, fakeapi.Options{CA: ca, Path: s.path}))
	}
	for _, server := range s.servers {
		server.SetEndpoints(s.servers[1].Addr, s.servers[2].Addr)
		server.RequireToken(testdaemon.Token, issuedToken)
		server.Handle(pod, fakeapi.Text(200, podJSON))
		server.Handle("POST "+tokenPath, fakeapi.JSON(201, map[string]any{
			"kind": "TokenRequest", "apiVersion": "authentication.k8s.io/v1",
			"status": map[string]any{"token": issuedToken, "expirationTimestamp": time.Now().Add(time.Hour)},
		}))
		if s.serverName != "" {
			server.SetCertificate(fakeapi.OnlyServiceName)
		}
	}
	cluster := &api.Cluster{Server: s.url(s.servers[0]), CertificateAuthorityData: ca.PEM, TLSServerName: s.serverName}
	if s.proxy != "" {
		s.egress = fakeapi.NewEgressProxy(t, s.proxy, s.proxyName)
		cluster.ProxyURL = s.egress.URL.String()
		cluster.CertificateAuthorityData = slices.Concat(ca.PEM, s.egress.CAPEM)
	}
	user := new(api.AuthInfo)
	if s.certificate {
		user.ClientCertificateData, user.ClientKeyData = ca.ClientCertificate(t, "ann")
	} else {
		user.Token = testdaemon.Token
	}
	s.must(clientcmd.WriteToFile(api.Config{
		Clusters: map[string]*api.Cluster{"c": cluster}, AuthInfos: map[string]*api.AuthInfo{"u": user},
		Contexts: map[string]*api.Context{"c": {Cluster: "c", AuthInfo: "u"}}, CurrentContext: "c",
	}, s.kubeconfig))
	text := fmt.Appendf(nil, siteConfig, s.kubeconfig, testdaemon.TokenMatch(testdaemon.AliceToken).TokenSHA256)
	s.must(os.WriteFile(s.config, text, 0o600))
	t.Cleanup(s.checkConnections)
	return s
}

// checkConnections checks that no connection stays open, or has bypassed the egress proxy.
func (s *site) checkConnections() {
	var total int64
	for _, server := range s.servers {
		total += s.awaitClosed(server)
	}
	if s.egress != nil && total > s.egress.Tunnels.Load() {
		s.t.Errorf("%d connections, but only %d through the proxy", total, s.egress.Tunnels.Load())
	}
}

func (s *site) awaitClosed(server *fakeapi.Server) (accepted int64) {
	testdaemon.Eventually(s.t, "all connections are closed", func() bool {
		var n int
		n, accepted = server.Connections()
		return n == 0
	})
	return accepted
}

// abandon makes a server's TLS handshakes hang, and cancels a call once that has opened n connections.
func (s *site) abandon(server *fakeapi.Server, n int64, call func(context.Context)) {
	before := s.awaitClosed(server)
	server.SetFault(fakeapi.HangHandshake)
	ctx, cancel := context.WithCancel(s.t.Context())
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	wg.Go(func() { call(ctx) })
	testdaemon.Eventually(s.t, "a handshake hangs", func() bool {
		_, accepted := server.Connections()
		return accepted >= before+n
	})
}

// url gives a server another host name than the proxy has.
func (s *site) url(server *fakeapi.Server) string {
	if s.proxy != "" {
		return strings.Replace(server.URL, "127.0.0.1", "localhost", 1)
	}
	return server.URL
}

func (s *site) restConfig() *rest.Config {
	c, err := clientcmd.BuildConfigFromFlags("", s.kubeconfig)
	s.must(err)
	return c
}

// serve starts a daemon, and waits until the discovered servers are READY.
func (s *site) serve(edits ...func(*config.Configuration)) *testdaemon.Relay {
	loaded, err := config.Load(s.config)
	s.must(err)
	fromFile := func(cfg *config.Configuration) {
		loaded.Clusters[0].HealthCheck = cfg.Clusters[0].HealthCheck
		*cfg = *loaded
	}
	r := testdaemon.Start(s.t, s.servers[1:], slices.Insert(edits, 0, fromFile)...)
	r.Servers = s.servers
	return r
}

// awaitRequest waits until one of the servers has got a request with the kubeconfig's credential.
func (s *site) awaitRequest(target string, servers ...*fakeapi.Server) {
	matches := func(q fakeapi.Request) bool {
		return q.Target == target && (q.User == "ann" || q.Header.Get("Authorization") == "Bearer "+testdaemon.Token)
	}
	testdaemon.Eventually(s.t, "a request for "+target, func() bool {
		return slices.ContainsFunc(servers, func(at *fakeapi.Server) bool { return slices.ContainsFunc(at.Requests(), matches) })
	})
}

func (s *site) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}
