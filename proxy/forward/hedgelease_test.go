package forward_test

import (
	"context"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// exhausted credentials have one lease, and take forever to obtain another.
type exhausted struct {
	testdaemon.Anonymous
	taken atomic.Bool
}

func (e *exhausted) Lease(ctx context.Context) (*auth.Lease, error) {
	if e.taken.CompareAndSwap(false, true) {
		return &testdaemon.EmptyLease, nil
	}
	<-ctx.Done()
	return nil, context.Cause(ctx)
}

// TestALateReadDoesNotWaitForACredential has the connection parameters change while the
// read is under way, so that the second API server needs another credential.
func TestALateReadDoesNotWaitForACredential(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/nodes/a"
		s := testdaemon.NewStreams(t, 1)
		s.Cluster.Credentials = new(exhausted)
		testdaemon.Configure(s.Cluster, func(s *forward.Settings) {
			s.Hedge = hedge.Config{After: hedge.After(20 * time.Millisecond), Budget: 1}
		})
		a, _ := s.Cluster.Pool.Pick(balancer.Request{})
		first := a.Value()
		a.Done()
		address, err := url.Parse("https://127.0.0.1:1")
		if err != nil {
			t.Fatal(err)
		}
		second := upstream.New(upstream.Options{Cluster: "test", ID: "second", URL: address, Dial: s.Dial, Generation: 1})
		t.Cleanup(second.Close)
		response := fakeapi.Delay(100*time.Millisecond, fakeapi.Text(http.StatusOK, "here"))
		s.Servers[0].Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			s.Cluster.Pool.Set([]balancer.Member[*upstream.Upstream]{{ID: first.ID, Value: first},
				{ID: "second", Value: second}})
			response.ServeHTTP(w, r)
		}))
		client := testnet.HTTPClient(t)
		client.Timeout = time.Minute
		resp, err := client.Get(s.URL + path)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if body, err := io.ReadAll(resp.Body); err != nil || string(body) != "here" {
			t.Errorf("got %q and %v, want the first server's answer", body, err)
		}
	})
}
