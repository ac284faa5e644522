package daemon_test

import (
	"slices"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestDiscoveredServersCarryTheLoad finds a second server in the cluster's
// EndpointSlices, beside an address where nothing listens and one that is
// another cluster's.
func TestDiscoveredServersCarryTheLoad(t *testing.T) {
	t.Parallel()
	all := testdaemon.Servers(t, 2)
	foreign := fakeapi.New(t, fakeapi.Options{}) // a CA of its own
	gone := fakeapi.New(t, fakeapi.Options{CA: all[0].CA})
	gone.Down()
	all[0].SetEndpoints(all[0].Addr, all[1].Addr, foreign.Addr, gone.Addr)
	r := testdaemon.Start(t, all[:1], func(cfg *config.Configuration) {
		cfg.Clusters[0].Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: 100 * time.Millisecond}
	})
	r.Servers = slices.Concat(all, []*fakeapi.Server{foreign, gone})
	r.AwaitState(1, "READY")
	r.AwaitState(2, "MISCONFIGURED")
	r.Handle("GET /api/v1/pods", fakeapi.Text(200, "fine"))
	for range 30 {
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 200 {
			t.Fatalf("read: %+v", got)
		}
	}
	all[0].Down()
	for range 30 {
		if got := r.Do("GET", "/api/v1/pods", ""); got.Code != 200 {
			t.Fatalf("read after the kubeconfig's own server is gone: %+v", got)
		}
	}
	if n := len(foreign.Requests("GET /api/v1/pods")) + len(gone.Requests("GET /api/v1/pods")); n != 0 {
		t.Errorf("%d requests reached addresses that are not the cluster's", n)
	}
}

// TestServersBehindAProxyAreNotUsed has the kubeconfig name a proxy with an
// authority of its own, another kuberelay for one: what it says of the cluster are
// the API servers behind it.
func TestServersBehindAProxyAreNotUsed(t *testing.T) {
	t.Parallel()
	front, behind := fakeapi.New(t, fakeapi.Options{}), testdaemon.Servers(t, 2)
	front.SetEndpoints(behind[0].Addr, behind[1].Addr)
	r := testdaemon.Start(t, []*fakeapi.Server{front}, func(cfg *config.Configuration) {
		cfg.Clusters[0].Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: 50 * time.Millisecond}
	})
	const word = "the kubeconfig's server is taken for a proxy; requests go to it, and not to the addresses that the cluster lists"
	r.Await("word of the proxy in the log", func() bool { return r.Logs.FilterMessage(word).Len() > 0 })
	awaitLookups := func() {
		const lookup = "GET /apis/discovery.k8s.io/v1/namespaces/default/endpointslices"
		before := r.Received(lookup)
		r.Await("three more lookups", func() bool { return r.Received(lookup) >= before+3 })
	}
	awaitLookups()
	behind[0].Down() // a proxy stays one while the servers behind it do not respond
	behind[1].Down()
	awaitLookups()
	if n := r.Logs.FilterMessage(word).Len(); n != 1 {
		t.Errorf("the log says it %d times, want once", n)
	}
	if all := r.Daemon.Status().Clusters[0].Upstreams; len(all) != 1 {
		t.Errorf("upstreams %+v, want the proxy alone", all)
	}
	front.SetEndpoints(front.Addr, behind[0].Addr) // an API server after all
	r.Servers = append(r.Servers, behind[0])
	r.State(1) // waits until the server is listed
}

// TestNothingIsDiscoveredWithoutVerification has a kubeconfig that verifies no
// certificate: a discovered address would get the token without proof of who
// is there.
func TestNothingIsDiscoveredWithoutVerification(t *testing.T) {
	t.Parallel()
	named, other := fakeapi.New(t, fakeapi.Options{}), fakeapi.New(t, fakeapi.Options{})
	named.SetEndpoints(named.Addr, other.Addr)
	r := testdaemon.Start(t, []*fakeapi.Server{named}, func(cfg *config.Configuration) {
		cfg.Clusters[0].Discovery = config.Discovery{Mode: config.DiscoverEndpoints, Interval: 50 * time.Millisecond}
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) {
			return &rest.Config{Host: named.URL, BearerToken: testdaemon.Token, Insecure: true}, nil
		}
	})
	r.Await("word of discovery in the log", func() bool {
		return r.Logs.FilterMessage("cannot discover API servers").Len() > 0 || r.Logs.FilterMessage("API servers discovered").Len() > 0
	})
	r.Do("GET", "/version", "")
	if n := len(other.Requests()); n != 0 || len(r.Daemon.Status().Clusters[0].Upstreams) != 1 {
		t.Errorf("%d requests reached the other address; upstreams %+v", n, r.Daemon.Status().Clusters[0].Upstreams)
	}
}
