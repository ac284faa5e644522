package forward_test

import (
	"context"
	"net/http"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// unknownGroup is one that the fake API server does not list.
const unknownGroup = "/apis/subresources.kubevirt.io/v1/namespaces/team-a/virtualmachineinstances/vm"

func TestAnUpgradeOfAnUnknownGroupIsPassedOn(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		r.Handle(unknownGroup+"/console", fakeapi.Upgrade(""))
		if got := r.Ask(t, "GET "+unknownGroup+"/console HTTP/1.1\nHost: localhost"+testdaemon.WebSocket+"\n\n"); got.Code != http.StatusSwitchingProtocols {
			t.Errorf("got %+v, want 101", got)
		}
	})
}

// behindGateway starts a relay whose server's URL has a path.
func behindGateway(t *testing.T, base string) *testdaemon.Relay {
	return testdaemon.Start(t, testdaemon.Servers(t, 1), func(cfg *config.Configuration) {
		load := cfg.Clusters[0].Connection.Load
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) {
			c, err := load()
			if err == nil {
				c.Host += base
			}
			return c, err
		}
		cfg.Clusters[0].HealthCheck.Path = "/../../../readyz"
	})
}

func TestRequestsBelowTheServersPath(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const base, pod = "/k8s/clusters/c-1", "/api/v1/namespaces/default/pods/web"
		r := behindGateway(t, base)
		r.Handle("/k8s/*", fakeapi.Upgrade(""))
		r.Handle("/v3/subscribe", fakeapi.Upgrade(""))
		for path, want := range map[string]int{
			base + pod + "/portforward":                101,
			"/k8s/clusters/c-2" + pod + "/portforward": 101,
			"/v3/subscribe":                            101,
			base + pod + "/exec":                       403,
			base + pod + "/attach":                     403,
			"/k8s/clusters/c-2" + pod + "/exec":        403,
			"/apis/a/..%2F.." + base + pod + "/exec":   403,
		} {
			if got := r.Ask(t, "GET "+path+" HTTP/1.1\nHost: localhost"+testdaemon.WebSocket+"\n\n"); got.Code != want {
				t.Errorf("%s: got %+v, want %d", path, got, want)
			}
		}
		r.Servers[0].Await("GET "+base+"/apis*", 1) // kuberelay's own requests have the path, too
	})
}

func TestAServersPathMayBeginLikeTheAPIs(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const base = "/api/endpoints/1/kubernetes"
		const path = base + "/api/v1/namespaces/default/pods/web/portforward"
		r := behindGateway(t, base)
		r.Handle(path, fakeapi.Upgrade(""))
		if got := r.Ask(t, "GET "+path+" HTTP/1.1\nHost: localhost"+testdaemon.WebSocket+"\n\n"); got.Code != http.StatusSwitchingProtocols {
			t.Errorf("got %+v, want 101", got)
		}
	})
}

func TestTheHeadersOfAQuietWatchBehindAGatewayArePassedOn(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ base, path string }{
		{"", "/clusters/team-a/api/v1/pods"},
		{"/k8s/clusters/c-1", "/k8s/clusters/c-2/apis/apps/v1/deployments"},
		{"/api/endpoints/1/kubernetes", "/api/endpoints/1/kubernetes/api/v1/pods"},
	} {
		testnet.Run(t, c.path, func(t *testing.T) {
			r := behindGateway(t, c.base)
			r.Handle(c.path, fakeapi.Chunks(nil))
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if resp, _ := r.Watch(ctx, c.path+"?watch=1&resourceVersion=5"); resp.StatusCode != http.StatusOK {
				t.Errorf("got %d, want 200", resp.StatusCode)
			}
		})
	}
}

func TestOnlyTheAPIServersOwn401IsAboutTheCredential(t *testing.T) {
	t.Parallel()
	webhook := http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("X-Kubernetes-PF-FlowSchema-UID", "1")
		fakeapi.Unauthorized().ServeHTTP(w, q)
	})
	const service = "/api/v1/namespaces/team-a/services/web/proxy/login"
	for name, c := range map[string]struct {
		path     string
		response http.Handler
		refused  bool // the API server refuses the credential as well
	}{
		"an admission webhook's":                  {testdaemon.Pods, webhook, false},
		"an aggregated API's":                     {unknownGroup, fakeapi.Unauthorized(), false},
		"a service's, in Kubernetes' words":       {service, fakeapi.Unauthorized(), false},
		"the API server's, for an aggregated API": {unknownGroup, fakeapi.Unauthorized(), true},
		"the API server's, for a service":         {service, fakeapi.Unauthorized(), true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.StartShared(t, 1)
			r.Handle(c.path, c.response)
			want := http.StatusUnauthorized
			if c.refused {
				r.Handle("GET /api", fakeapi.Unauthorized())
				want = http.StatusBadGateway
			}
			if got := r.Do("POST", c.path, "{}", "Authorization",
				"Bearer "+testdaemon.AliceToken); got.Code != want || r.Received(c.path) != 1 {
				t.Errorf("got %+v after %d attempts, want %d after one", got, r.Received(c.path), want)
			}
		})
	}
}

func TestRedirectsFromBehindTheAPIServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const service = "/api/v1/namespaces/team-a/services/web/proxy/"
		r := testdaemon.StartShared(t, 1)
		for _, c := range []struct{ path, location, want string }{
			{unknownGroup, "https://storage.example/image", "https://storage.example/image"},
			{service, "//login.example/?to=a", "//login.example/?to=a"},
			{service, "app:callback?code=1", "app:callback?code=1"},
			{service, service + "ü b", service + "%C3%BC%20b"},
		} {
			r.Handle(c.path, fakeapi.Respond(http.StatusFound, "", "Location", c.location))
			if got := r.Do("GET", c.path, "", "Authorization",
				"Bearer "+testdaemon.AliceToken); got.Code != http.StatusFound || got.Header.Get("Location") != c.want {
				t.Errorf("%s: got %+v, want 302 to %s", c.location, got, c.want)
			}
		}
	})
}

// An aggregated API's errors are not the API server's, also for a user who may not list
// apiservices.
func TestErrorsOfAnUnknownGroupAreCountedAgainstNoServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		r.Handle(unknownGroup, fakeapi.Text(http.StatusServiceUnavailable, "error trying to reach service"))
		for range 10 {
			r.Do("GET", unknownGroup, "")
		}
		// The first error is compared with the other server's response.
		if n := r.Received(unknownGroup); n != 11 || r.State(0).Breaker != "closed" || r.State(1).Breaker != "closed" {
			t.Errorf("10 requests made %d attempts, and the breakers are %s and %s", n, r.State(0).Breaker, r.State(1).Breaker)
		}
	})
}

func TestOnlyRealDryRunsAreRetried(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		method, path, body string
		attempts           int // 3: over the used connection, over a new one, and at the other server
	}{
		"a deletion":                         {"DELETE", testdaemon.HedgedPath, "", 3},
		"a deletion whose body has options":  {"DELETE", testdaemon.HedgedPath, `{"gracePeriodSeconds":0}`, 1},
		"a subresource of an aggregated API": {"PUT", unknownGroup + "/restart", "{}", 1},
		"a subresource of the API server's":  {"PUT", testdaemon.Pods + "/a/status", "{}", 3},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			r.Handle(c.path, fakeapi.Hangup())
			r.Servers[1-r.Bound()].Handle(c.path, fakeapi.Text(http.StatusOK, "{}"))
			r.Do("POST", testdaemon.Pods, "{}") // a read may have used another connection than writes do
			if r.Do(c.method, c.path+"?dryRun=All", c.body); r.Received(c.path) != c.attempts {
				t.Errorf("%d attempts, want %d", r.Received(c.path), c.attempts)
			}
		})
	}
}
