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

func TestTheKubeconfigsServerIsTriedAlthoughItsProbesFail(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.QuickProbes)
		r.Handle("/readyz", fakeapi.Hangup())
		r.Handle("/api/v1/pods", fakeapi.Text(200, "fine"))
		r.Handle("/api/v1/secrets", fakeapi.Status(403, "Forbidden", "no", 0))
		for i := range r.Servers {
			r.AwaitState(i, "DOWN")
		}
		for _, method := range []string{"GET", "POST"} {
			if got := r.Do(method, "/api/v1/pods", ""); got.Code != 200 {
				t.Errorf("%s: %+v", method, got)
			}
		}
		if got := r.Do("GET", "/api/v1/secrets", ""); got.Code != 403 {
			t.Errorf("a refusal: %+v", got)
		}
		if got := r.Servers[1].Requests("/api/v1/pods"); len(got) > 0 {
			t.Errorf("an address without a proof got %v", got)
		}
	})
}

func TestTheRefusalOfAServerThatIsStartingIsNotFinal(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), testdaemon.QuickProbes, func(cfg *config.Configuration) {
			cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
		})
		s := r.Servers[0]
		s.Down()
		r.AwaitState(0, "DOWN")
		s.Handle("/readyz", fakeapi.Text(500, "[-]informer-sync failed: reason withheld"))
		s.Handle("/api/v1/pods", fakeapi.Status(403, "Forbidden", "no roles yet", 0), fakeapi.Text(200, "fine"))
		s.Up()
		r.Await("the server is starting", func() bool { return r.State(0).Reason == "readyz check [informer-sync] failed" })
		response := make(chan testdaemon.Reply, 1)
		go func() { response <- r.Do("GET", "/api/v1/pods", "") }()
		r.Await("the refusal is seen through", func() bool {
			return r.Metric(`kuberelay_upstream_requests_total{cluster="test",outcome="initializing",upstream="`+s.Addr+`"}`) > 0
		})
		s.Handle("/readyz")
		if got := <-response; got.Code != 200 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestEveryReadOfADeadServerIsRetried(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const reads = 100 // the budget has 50 retries for them
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		r.Handle("/api/v1/pods", fakeapi.Text(200, "fine"))
		dying := r.Servers[r.Bound()]
		dying.Handle("/api/v1/pods", fakeapi.Never())
		var all sync.WaitGroup
		for range reads {
			all.Go(func() {
				if got := r.Do("GET", "/api/v1/pods", ""); got.Code != http.StatusOK {
					t.Errorf("got %+v", got)
				}
			})
		}
		dying.Await("/api/v1/pods", reads)
		dying.SetFault(fakeapi.Mute) // otherwise a probe could pass while the connections are reset one by one
		dying.Down()
		all.Wait()
	})
}

func TestAPodsRefusalOfAWriteIsFinalAlthoughTheServerIsStarting(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/n/pods/p/proxy/orders"
		r := testdaemon.Start(t, testdaemon.Servers(t, 1), testdaemon.QuickProbes)
		s := r.Servers[0]
		s.Down()
		r.AwaitState(0, "DOWN")
		s.Handle("/readyz", fakeapi.Text(500, "[-]informer-sync failed: reason withheld"))
		s.Handle(path, fakeapi.Text(403, "recorded, but not allowed"))
		s.Up()
		r.Await("the server is starting", func() bool { return r.State(0).Reason == "readyz check [informer-sync] failed" })
		if got := r.Do("POST", path, ""); got.Code != 403 || len(s.Requests(path)) != 1 {
			t.Errorf("got %+v after %d requests", got, len(s.Requests(path)))
		}
	})
}
