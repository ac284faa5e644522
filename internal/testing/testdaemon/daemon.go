// Package testdaemon runs a daemon in front of fake API servers, for the tests of the data
// path and of the daemon's life cycle: [Start] with a listener like kubectl proxy's,
// [StartShared] with listeners that identify their clients.
package testdaemon

import (
	"context"
	"net/http"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/filter"
)

// Token is the kubeconfig's.
const Token = "canary-token-0123456789"

// Relay is a daemon in front of fake API servers.
type Relay struct {
	T       testing.TB
	Daemon  *daemon.Daemon
	Servers []*fakeapi.Server
	URL     string
	Logs    *observer.ObservedLogs
	Client  *http.Client // keeps its connections, follows and retries nothing
}

// Servers starts n fake API servers of one cluster.
func Servers(t testing.TB, n int) []*fakeapi.Server {
	ca := fakeapi.NewCA(t)
	var all []*fakeapi.Server
	for range n {
		all = append(all, fakeapi.New(t, fakeapi.Options{CA: ca}))
	}
	return all
}

// EndingStreams has watches and logs end with their API server. Those that go on are
// asked for in another way than the client did.
func EndingStreams(cfg *config.Configuration) {
	for i := range cfg.Clusters {
		cfg.Clusters[i].Streams.Resume = false
	}
}

// Configuration fronts the servers, as `kuberelay proxy` would, without
// discovery and on a free port.
func Configuration(servers []*fakeapi.Server) *config.Configuration {
	cfg := &config.Configuration{
		Clusters: []config.Cluster{{
			Name: "test",
			Connection: config.Connection{
				Load: func() (*rest.Config, error) {
					return &rest.Config{
						Host:        servers[0].URL,
						BearerToken: Token,
						CAData:      servers[0].CAPEM,
					}, nil
				},
			},
			Discovery:   config.Discovery{Mode: config.DiscoverNone, Interval: time.Second},
			Balancer:    balancer.DefaultConfig(),
			HealthCheck: healthChecks(servers[0]),
			Streams:     config.DefaultCluster("", config.Connection{}).Streams,
		}},
		Listeners: []config.Listener{{
			Name: "proxy", Address: "127.0.0.1:0", Cluster: "test", Mode: config.Single,
			Filter: filter.DefaultConfig(), APIPrefix: "/", StaticPrefix: "/static/",
		}},
		Admin: admin.Config{Address: "127.0.0.1:0"},
		Grace: 5 * time.Second,
	}
	for _, s := range servers[1:] {
		cfg.Clusters[0].Servers = append(cfg.Clusters[0].Servers, s.URL)
	}
	return cfg
}

// healthChecks returns the default health checks. On the real clock, probes get more time: on a machine that
// runs other tests too, an API server that responds late is not hung, and requests must not move to another one.
func healthChecks(s *fakeapi.Server) health.Config {
	c := health.DefaultConfig()
	if !s.Simulated() {
		c.Timeout = 15 * time.Second
	}
	return c
}

// NoticeHungServers edits a configuration so that probes soon take an API server that
// does not answer for hung.
func NoticeHungServers(cfg *config.Configuration) {
	cfg.Clusters[0].HealthCheck.Timeout = time.Second
}

// Start runs a daemon until the test ends, and waits until all its servers
// are READY.
func Start(t testing.TB, servers []*fakeapi.Server, edit ...func(*config.Configuration)) *Relay {
	t.Helper()
	return StartTraced(t, servers, nil, edit...)
}

// StartTraced is [Start] with spans of each request.
func StartTraced(t testing.TB, servers []*fakeapi.Server, tracing *proxy.Tracing, edit ...func(*config.Configuration)) *Relay {
	t.Helper()
	return StartWith(t, servers, daemon.Options{Tracing: tracing}, edit...)
}

// StartWith is [Start] with options, of which it sets the log and the version.
func StartWith(t testing.TB, servers []*fakeapi.Server, o daemon.Options, edit ...func(*config.Configuration)) *Relay {
	t.Helper()
	cfg := &config.Configuration{}
	if len(servers) > 0 {
		cfg = Configuration(servers)
	}
	for _, e := range edit {
		e(cfg)
	}
	core, logs := observer.New(zap.DebugLevel)
	o.Log, o.Version = zap.New(core), "v0-test"
	d, err := daemon.New(cfg, onTestNetwork(t, o))
	if err != nil {
		t.Fatal(err)
	}
	r := Of(t, d, servers, logs)
	r.start()
	return r
}

// NewDaemon builds a daemon that is stopped with the test.
func NewDaemon(t testing.TB, cfg *config.Configuration) *daemon.Daemon {
	t.Helper()
	d, err := daemon.New(cfg, onTestNetwork(t, daemon.Options{}))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { Stop(t, d) })
	return d
}

// onTestNetwork makes a daemon dial on the in-memory network, if the test has one.
func onTestNetwork(t testing.TB, o daemon.Options) daemon.Options {
	if o.Dial == nil && testnet.Simulated(t) {
		o.Dial, o.Lookup = testnet.Dialer(t), testnet.Lookup
	}
	return o
}

// start starts the daemon and waits until all its servers are READY.
func (r *Relay) start() {
	r.T.Helper()
	if err := r.Daemon.Start(testnet.Context(r.T)); err != nil {
		r.T.Fatal(err)
	}
	if addr := r.Daemon.Addr("proxy"); addr != nil {
		r.URL = "http://" + addr.String()
	}
	for i := range r.Servers {
		r.AwaitState(i, "READY")
	}
}

// Stop stops a daemon, and does not wait for one that stands still.
func Stop(t testing.TB, d *daemon.Daemon) {
	ctx, cancel := context.WithTimeout(context.Background(), 20*time.Second)
	defer cancel()
	stopped := make(chan error, 1)
	go func() { stopped <- d.Stop(ctx) }()
	select {
	case err := <-stopped:
		if err != nil {
			t.Errorf("stop: %v", err)
		}
	case <-time.After(30 * time.Second):
		t.Error("the daemon does not stop")
	}
}

// Of wraps a daemon, and stops it with the test.
func Of(t testing.TB, d *daemon.Daemon, servers []*fakeapi.Server, logs *observer.ObservedLogs) *Relay {
	transport := &http.Transport{DialContext: testnet.Dialer(t), MaxIdleConnsPerHost: 64, DisableCompression: true}
	t.Cleanup(func() {
		transport.CloseIdleConnections()
		Stop(t, d)
		if t.Failed() {
			for _, e := range logs.All() {
				t.Logf("%s %s %v", e.Level, e.Message, e.ContextMap())
			}
		}
	})
	return &Relay{T: t, Daemon: d, Servers: servers, Logs: logs, Client: &http.Client{
		Transport:     transport,
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}}
}
