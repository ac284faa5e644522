package forward_test

import (
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// lagging starts a relay with two servers. The one that the client is not bound to forbids HedgedPath.
func lagging(t *testing.T, edit ...func(*config.Configuration)) (r *testdaemon.Relay, primary, late *fakeapi.Server) {
	t.Helper()
	r = testdaemon.Start(t, testdaemon.Servers(t, 2), edit...)
	bound := r.Bound()
	primary, late = r.Servers[bound], r.Servers[1-bound]
	late.Handle(testdaemon.HedgedPath, fakeapi.Status(http.StatusForbidden, "Forbidden", "no such role yet", 0))
	return r, primary, late
}

func TestABusyClientStaysWithItsServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r, primary, _ := lagging(t)
		release := make(chan struct{})
		primary.Handle(testdaemon.HedgedPath, fakeapi.Until(release, fakeapi.Text(http.StatusOK, "{}")))
		var all sync.WaitGroup
		for range 5 {
			for method, body := range map[string]string{"GET": "", "PUT": "{}"} {
				all.Go(func() {
					if got := r.Do(method, testdaemon.HedgedPath, body); got.Code != http.StatusOK {
						t.Errorf("%s: got %+v", method, got)
					}
				})
			}
		}
		r.Await("all requests to arrive", func() bool { return r.Received(testdaemon.HedgedPath) == 10 })
		close(release)
		all.Wait()
	})
}

func TestASecondarys4xxNeverReachesTheClient(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		primary http.Handler
		hedge   bool
		code    int
	}{
		"after a 502":                     {primary: fakeapi.Text(http.StatusBadGateway, "no"), code: http.StatusServiceUnavailable},
		"after a cache that is not ready": {primary: fakeapi.Initializing429(), code: http.StatusServiceUnavailable},
		"after a closed idle connection": {primary: fakeapi.HangupReused(fakeapi.Text(http.StatusOK, "{}")),
			code: http.StatusOK},
		"as a hedge of a read that is throttled": {primary: fakeapi.Delay(200*time.Millisecond, fakeapi.APF()),
			hedge: true, code: http.StatusTooManyRequests},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r, primary, _ := lagging(t, func(cfg *config.Configuration) {
				if c.hedge {
					testdaemon.Hedging(cfg)
				}
			})
			primary.Handle(testdaemon.HedgedPath, c.primary)
			if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != c.code {
				t.Errorf("got %+v, want %d", got, c.code)
			}
			if r.Servers[r.Bound()] != primary {
				t.Error("the client has moved")
			}
		})
	}
}

// A server that lags would drop a field that the definition has just gained.
func TestASlowReadOfACustomResourceIsNotHedged(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/apis/example.org/v1/widgets/a"
		servers := testdaemon.Servers(t, 2)
		for _, s := range servers {
			s.Handle("GET /apis/apiregistration.k8s.io/v1/apiservices",
				fakeapi.Text(http.StatusOK,
					`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`))
		}
		r := testdaemon.Start(t, servers, testdaemon.Hedging)
		r.Await("the list of API services",
			func() bool { return r.Received("GET /apis/apiregistration.k8s.io/v1/apiservices") > 0 })
		r.Handle(path, fakeapi.Delay(200*time.Millisecond, fakeapi.Text(http.StatusOK, "{}")))
		if got := r.Do("GET", path, ""); got.Code != http.StatusOK || r.Received(path) != 1 {
			t.Errorf("got %+v after %d attempts, want the first server's answer", got, r.Received(path))
		}
	})
}

func TestAServerThatSaidRetryAfterGetsOnlyClientsRequests(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		throttle := fakeapi.Status(http.StatusTooManyRequests, "TooManyRequests", "later", 60)
		r, primary, other := lagging(t, testdaemon.Hedging)
		other.Handle(testdaemon.HedgedPath, throttle)
		primary.Handle(testdaemon.HedgedPath, fakeapi.Text(http.StatusBadGateway, "no"))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != http.StatusTooManyRequests &&
			got.Code != http.StatusBadGateway {
			t.Fatalf("got %+v", got)
		}
		awaitHedgeLosers(r)
		asked := len(other.Requests(testdaemon.HedgedPath))

		primary.Handle(testdaemon.HedgedPath, fakeapi.Delay(100*time.Millisecond, fakeapi.Text(http.StatusBadGateway, "no")))
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != http.StatusBadGateway || asked == 0 ||
			len(other.Requests(testdaemon.HedgedPath)) != asked {
			t.Errorf("got %+v, and the other server %d requests after %d, want no hedge and no retry", got,
				len(other.Requests(testdaemon.HedgedPath)), asked)
		}

		primary.Down()
		if got := r.Do("GET", testdaemon.HedgedPath, ""); got.Code != http.StatusTooManyRequests {
			t.Errorf("got %+v, want the answer of the only server that is left", got)
		}
	})
}

func TestAWatchThatTheSharingServerRefusesGoesToTheClientsServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		a := testdaemon.NewAudience(r)
		bound := r.Bound()
		replica := a.History.Serve(r.Servers[bound], testdaemon.Pods)
		a.Join()
		// The watch goes on at the other server. Cutting the connections could fail a probe, and move the client too.
		replica.End()
		r.Servers[1-bound].Await("GET "+testdaemon.Pods, 1)
		a.WantEvent(a.History.Happen("ADDED", "a"))
		r.AwaitState(bound, "READY")
		r.Servers[1-bound].Handle("GET "+testdaemon.Pods,
			fakeapi.Status(http.StatusForbidden, "Forbidden", "no such role yet", 0))
		before := len(r.Servers[1-bound].Requests("GET " + testdaemon.Pods))
		if resp := a.Join(); resp.StatusCode != http.StatusOK ||
			len(r.Servers[1-bound].Requests("GET "+testdaemon.Pods)) == before {
			t.Errorf("the second watch got %d, want 200 after a refusal of the other server", resp.StatusCode)
		}
	})
}
