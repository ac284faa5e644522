package daemon_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/port"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

const widgets = "/apis/example.org/v1/namespaces/team-a/widgets"

// service is the hosts of one advertised listener. Each host has API servers of its own, of one
// cluster, so that a test can cut one host off, and see which host has sent a request.
type service struct {
	t       *testing.T
	dir     string
	ca      *fakeapi.CA // of the listeners and their clients
	cluster *fakeapi.CA
	history *fakeapi.History
	seed    string // of gossip
	made    int    // files
}

// bastion is one host of a service.
type bastion struct {
	*testdaemon.Relay
	id       string                               // host:port of its listener
	config   *config.Configuration                // must not be modified while the host runs
	file     atomic.Pointer[config.Configuration] // what a reload reads
	replicas []*fakeapi.Replica                   // of widgets
}

func newService(t *testing.T) *service {
	return &service{t: t, dir: t.TempDir(), ca: fakeapi.NewCA(t), cluster: fakeapi.NewCA(t), history: fakeapi.NewHistory(t)}
}

func (s *service) file(content string) string {
	s.made++
	path := filepath.Join(s.dir, strconv.Itoa(s.made))
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return path
}

var serviceKey = gossip.NewKey()

// plan makes the API servers and the configuration of a host. Its client alice may get and create
// pods and watch widgets, and nothing else: no list, no discovery, no /readyz.
func (s *service) plan(name string, servers int) *bastion {
	b := &bastion{Relay: &testdaemon.Relay{}, id: port.Reserve(s.t)}
	for range servers {
		api := fakeapi.New(s.t, fakeapi.Options{CA: s.cluster})
		api.Handle(testdaemon.Pods+"*", fakeapi.Text(200, name))
		api.Handle("/apis/apiregistration.k8s.io/v1/apiservices",
			fakeapi.Text(200, `{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`))
		b.Servers, b.replicas = append(b.Servers, api), append(b.replicas, s.history.Serve(api, widgets))
	}
	cfg := testdaemon.Configuration(b.Servers)
	cfg.Clusters[0].HealthCheck.Interval = 200 * time.Millisecond
	cfg.Credentials = []auth.CredentialConfig{{Name: "broker", TokenFile: s.file(testdaemon.BrokerToken)}}
	cfg.Policies = []policy.Config{{Name: "little", Rules: []policy.Rule{
		{Verbs: []string{"get", "create"}, APIGroups: []string{""}, Resources: []string{"pods"}},
		{Verbs: []string{"watch"}, APIGroups: []string{"example.org"}, Resources: []string{"widgets"}},
	}}}
	cfg.Clients = []config.Client{{
		Name: "alice", Match: []identify.Match{testdaemon.TokenMatch(testdaemon.AliceToken), {Certificate: &identify.CertificateMatch{CommonName: "alice"}}},
		Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "little"}},
	}}
	l := &cfg.Listeners[0]
	l.Address, l.AdvertiseURL, l.HTTP2 = b.id, "https://"+b.id, true
	l.Filter, l.Mode, l.Identify = filter.Config{}, config.Shared, []identify.Method{identify.Bearer, identify.Certificate}
	l.TLS = s.certificate(s.ca)
	cfg.Audit = audit.Config{File: s.file(""), Level: audit.LevelMetadata, OnFailure: audit.OnFailureBlock}
	cfg.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: name, SecretKeyFiles: []string{s.file(serviceKey)}}
	if s.seed != "" {
		cfg.Gossip.Peers = []string{s.seed}
	}
	b.config = cfg
	return b
}

func (s *service) certificate(ca *fakeapi.CA) *config.ListenerTLS {
	cert, key := ca.ServerCertificate(s.t)
	return &config.ListenerTLS{CertFile: s.file(string(cert)), KeyFile: s.file(string(key)), ClientCAFile: s.file(string(s.ca.PEM))}
}

// run starts a daemon. It calls load for its configuration, and again at each reload.
func (s *service) run(load func() *config.Configuration, servers []*fakeapi.Server, cache string) *testdaemon.Relay {
	s.t.Helper()
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(load(), daemon.Options{
		Log: zap.New(core), CacheDirectory: cache,
		ConfigFile: s.file(""), Load: func() (*config.Configuration, error) { return load(), nil },
	})
	if err != nil {
		s.t.Fatal(err)
	}
	r := testdaemon.Of(s.t, d, servers, logs)
	s.t.Cleanup(func() { kill(r) })
	if err := d.Start(s.t.Context()); err != nil {
		s.t.Fatal(err)
	}
	r.URL = "http://" + d.Addr("proxy").String()
	return r
}

// startWithoutWaiting starts a host, whose API servers may not be READY yet.
func (s *service) startWithoutWaiting(b *bastion) {
	s.t.Helper()
	b.file.Store(b.config)
	b.Relay = s.run(b.file.Load, b.Servers, "")
}

func (s *service) start(b *bastion) *bastion {
	s.t.Helper()
	s.startWithoutWaiting(b)
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.ca.PEM)
	b.URL, b.Client = "https://"+b.id, &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
	for i := range b.Servers {
		b.AwaitState(i, "READY")
	}
	if s.seed == "" && b.config.Gossip.Enabled() {
		testdaemon.AwaitStatus(s.t, b.Daemon, "the first host has an address", func(st admin.Status) bool {
			if len(st.Peers) > 0 {
				s.seed = st.Peers[0].Address
			}
			return s.seed != ""
		})
	}
	return b
}

func (s *service) host(name string) *bastion { return s.start(s.plan(name, 1)) }

// isolated starts a host that hears nothing from others.
func (s *service) isolated(name string, servers int) *bastion {
	b := s.plan(name, servers)
	b.config.Gossip = gossip.Config{}
	return s.start(b)
}

// kill stops a daemon without a word to its clients, and cuts their requests.
func kill(r *testdaemon.Relay) {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	_ = r.Daemon.Stop(ctx) // the error is that requests were cut
}

// laptop is how a kuberelay proxy is started.
type laptop struct {
	kubeconfig rest.Config
	seeds      []*bastion
	cache      string
	edit       func(*config.Cluster)
}

func (s *service) laptop(first *bastion, seeds ...*bastion) *laptop {
	return &laptop{seeds: seeds, cache: s.t.TempDir(), edit: func(*config.Cluster) {}, kubeconfig: rest.Config{
		Host: "https://" + first.id, BearerToken: testdaemon.AliceToken, TLSClientConfig: rest.TLSClientConfig{CAData: s.ca.PEM},
	}}
}

// proxy starts kuberelay proxy with its default flags, but for the port and the server's path.
func (s *service) proxy(l *laptop) *testdaemon.Relay {
	s.t.Helper()
	flags := config.DefaultProxyFlags()
	flags.AllUsers = true // a network in memory has no users
	flags.Port, flags.AppendServerPath, flags.AdminAddress = 0, true, "127.0.0.1:0"
	cfg, _, err := flags.Configuration(config.Connection{
		Load: func() (*rest.Config, error) { return rest.CopyConfig(&l.kubeconfig), nil },
		Hosts: func() (urls []string, err error) {
			for _, b := range l.seeds {
				urls = append(urls, "https://"+b.id)
			}
			return urls, nil
		},
	})
	if err != nil {
		s.t.Fatal(err)
	}
	c := &cfg.Clusters[0]
	c.HealthCheck.Interval, c.HealthCheck.Timeout = 100*time.Millisecond, 15*time.Second
	l.edit(c)
	return s.run(func() *config.Configuration { return cfg }, nil, l.cache)
}

// rarely keeps probes and hedges from finding out what a test wants requests to find out.
func rarely(c *config.Cluster) { c.HealthCheck.Interval, c.Hedge.Budget = time.Hour, 0 }

// awaitHosts waits until a proxy's upstreams are these hosts, and all are READY.
func awaitHosts(p *testdaemon.Relay, want ...*bastion) {
	p.T.Helper()
	testdaemon.AwaitStatus(p.T, p.Daemon, strconv.Itoa(len(want))+" hosts are READY", func(s admin.Status) bool {
		return len(s.Clusters) == 1 && len(s.Clusters[0].Upstreams) == len(want) && !slices.ContainsFunc(want, func(b *bastion) bool { return !shows(s, b, "READY", "") })
	})
}

func shows(s admin.Status, b *bastion, state, reason string) bool {
	return len(s.Clusters) == 1 && slices.ContainsFunc(s.Clusters[0].Upstreams, func(u admin.UpstreamStatus) bool {
		return u.ID == b.id && u.State == state && strings.Contains(u.Reason, reason)
	})
}

func awaitHost(p *testdaemon.Relay, b *bastion, state, reason string) {
	p.T.Helper()
	testdaemon.AwaitStatus(p.T, p.Daemon, b.id+" is "+state+": "+reason, func(s admin.Status) bool { return shows(s, b, state, reason) })
}

// served returns the name of the host that serves a proxy's request.
func served(p *testdaemon.Relay, method string) string {
	p.T.Helper()
	body := ""
	if method == http.MethodPost {
		body = "{}"
	}
	got := p.Do(method, testdaemon.Pods+"/p", body)
	if got.Code != http.StatusOK {
		p.T.Fatalf("%s: %d %s %v", method, got.Code, got.Body, got.Err)
	}
	return got.Body
}

// inUse returns the one of the hosts a and b that a proxy sends its requests to, and the other.
func inUse(p *testdaemon.Relay, a, b *bastion) (used, spare *bastion) {
	p.T.Helper()
	if served(p, http.MethodPost) == "a" { // a read may be hedged
		return a, b
	}
	return b, a
}

func (b *bastion) ask(path string, headers ...string) testdaemon.Reply {
	return b.Do(http.MethodGet, path, "", append(headers, "Authorization", "Bearer "+testdaemon.AliceToken)...)
}

// watchWidgets opens a watch. next makes a widget, and fails unless that is the watch's next event.
func (s *service) watchWidgets(p *testdaemon.Relay) (next func(name string), rest func() string) {
	s.t.Helper()
	ctx, cancel := context.WithTimeout(s.t.Context(), time.Minute)
	s.t.Cleanup(cancel)
	resp, body := p.Watch(ctx, widgets+"?watch=1&resourceVersion=100")
	s.t.Cleanup(func() { resp.Body.Close() })
	events := json.NewDecoder(body)
	return func(name string) {
			s.t.Helper()
			want := s.history.Happen("ADDED", name)
			if got, err := fakeapi.ReadPodEvent(events); err != nil || got != want {
				s.t.Fatalf("event %+v, %v; want %+v", got, err, want)
			}
		}, func() string {
			text, _ := io.ReadAll(io.MultiReader(events.Buffered(), body)) // it may be broken off
			if ctx.Err() != nil {
				s.t.Fatal("the watch does not end")
			}
			return strings.TrimSpace(string(text))
		}
}

func TestAProxyDoesNotCallItsOnlyHostAnAPIServer(t *testing.T) {
	t.Parallel()
	s := newService(t)
	dead := s.isolated("a", 1)
	kill(dead.Relay)
	p := s.proxy(s.laptop(dead, dead))
	awaitHost(p, dead, "DOWN", "")
	if got := p.Do(http.MethodGet, testdaemon.Pods+"/p", ""); !strings.Contains(got.Body, "no kuberelay host of the cluster can be used") {
		t.Errorf("%d %s", got.Code, got.Body)
	}
}
