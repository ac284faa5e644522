package forward_test

import (
	"net/http"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestAClientSeesOneVersion has a resource that only the newer of two servers knows.
func TestAClientSeesOneVersion(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const path = "/apis/resource.k8s.io/v1/deviceclasses/gpu"
		ca := fakeapi.NewCA(t)
		older, newer := fakeapi.New(t, fakeapi.Options{CA: ca, Version: "v1.33.4"}),
			fakeapi.New(t, fakeapi.Options{CA: ca, Version: "v1.34.3"})
		r := testdaemon.Start(t, []*fakeapi.Server{older, newer}, testdaemon.Hedging)
		r.AwaitState(0, "READY")
		r.AwaitState(1, "READY")
		older.Handle(path, fakeapi.Text(http.StatusNotFound, "unknown"))
		release := make(chan struct{})
		newer.Handle(path, fakeapi.Until(release, fakeapi.Text(http.StatusOK, "here")))

		const clients = 16
		var all sync.WaitGroup
		for i := range clients {
			all.Go(func() {
				if got := r.Do([]string{"GET", "PUT"}[i%2], path, ""); got.Code != http.StatusOK {
					t.Errorf("got %+v, want 200", got)
				}
			})
		}
		r.Await("all requests have arrived, and the reads are late", func() bool {
			return r.Received(path) >= clients &&
				r.Metric(`kuberelay_hedges_total{cluster="test",result="denied"}`) >= clients/2 || t.Failed()
		})
		close(release)
		all.Wait()

		newer.Handle(path, fakeapi.Hangup(), fakeapi.Text(http.StatusOK, "here"))
		if got := r.Do("GET", path, ""); got.Code != http.StatusOK {
			t.Errorf("after a broken connection: got %+v, want 200", got)
		}
		newer.Down()
		if got := r.Do("GET", path, ""); got.Code != http.StatusNotFound {
			t.Errorf("without the newer server: got %+v, want the older one's 404", got)
		}
	})
}

// Servers of one version may differ in their feature gates, and one that has just started
// in what it knows of RBAC.
func TestAHedgesRefusalDoesNotWin(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		for _, code := range []int{http.StatusForbidden, http.StatusNotFound} {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2), testdaemon.Hedging)
			hung, release := r.HangOne(fakeapi.Text(http.StatusOK, "here"))
			r.Servers[1-hung].Handle("GET "+testdaemon.HedgedPath, fakeapi.Text(code, "refused"))
			response := make(chan testdaemon.Reply, 1)
			go func() { response <- r.Do("GET", testdaemon.HedgedPath, "") }()
			r.Await("the end of the hedge", func() bool {
				return r.Metric(`kuberelay_hedges_total{cluster="test",result="lost"}`)+r.Metric(`kuberelay_hedges_total{cluster="test",result="won"}`) > 0
			})
			release()
			if got := <-response; got.Code != http.StatusOK {
				t.Errorf("the hedge answered %d, and the client got %+v", code, got)
			}
		}
	})
}
