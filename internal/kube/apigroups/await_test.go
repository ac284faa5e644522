package apigroups

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAQuestionWaitsOnlyForARefreshThatCanAnswerIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		table := New()
		var resources atomic.Value
		resources.Store(`{"resource":"tenants","scope":"Cluster"},{"resource":"widgets","scope":"Namespaced"}`)
		get := func(ctx context.Context, path, _ string) ([]byte, int, error) {
			switch {
			case resources.Load() == "hangs":
				<-ctx.Done()
				return nil, 0, ctx.Err()
			case path == apiServicesPath:
				time.Sleep(time.Second)
				return []byte(`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`), http.StatusOK, nil
			}
			return []byte(`{"kind":"APIGroupDiscoveryList","items":[{"metadata":{"name":"example.org"},"versions":[{"resources":[` + resources.Load().(string) + `]}]}]}`), http.StatusOK, nil
		}
		ask := func(group, resource string, want bool, after time.Duration) {
			t.Helper()
			began := time.Now()
			if got := table.ClusterWide(t.Context(), group, resource); got != want || time.Since(began) != after {
				t.Errorf("%s: %t after %v, want %t after %v", resource, got, time.Since(began), want, after)
			}
		}
		ask("example.org", "tenants", false, 0) // nobody runs the table
		go func() { _ = table.Run(t.Context(), get, 0, nil) }()
		synctest.Wait()
		if table.AwaitOwner(t.Context(), "example.org", "v1"); !table.Own("example.org", "v1") {
			t.Error("the first refresh was not awaited")
		}
		ask("example.org", "tenants", true, 0)
		ask("example.org", "widgets", false, 0)
		ask("apps", "typos", false, 0)
		resources.Store(`{"resource":"issuers","scope":"Cluster"}`)
		ask("example.org", "issuers", true, minPause+time.Second)
		resources.Store("hangs")
		ask("example.org", "gadgets", false, awaitTimeout)
	})
}

func TestAwaitAPIServices(t *testing.T) {
	for status, want := range map[int]bool{http.StatusOK: true, http.StatusForbidden: true, http.StatusBadGateway: false} {
		synctest.Test(t, func(t *testing.T) {
			table := New()
			get := func(_ context.Context, path, _ string) ([]byte, int, error) {
				if path != apiServicesPath {
					return nil, http.StatusNotFound, nil
				}
				time.Sleep(time.Second)
				return []byte(`{"kind":"APIServiceList","items":[]}`), status, nil
			}
			go func() { _ = table.Run(t.Context(), get, 0, nil) }()
			synctest.Wait()
			if got := table.AwaitAPIServices(t.Context()); got != want {
				t.Errorf("HTTP %d: got %t, want %t", status, got, want)
			}
		})
	}
}

func TestAPIServicesFailedFollowsTheLastList(t *testing.T) {
	table := New()
	for _, status := range []int{503, 200, 503, 403} {
		_ = table.Refresh(t.Context(), func(_ context.Context, path, _ string) ([]byte, int, error) {
			if path != apiServicesPath {
				return nil, http.StatusBadGateway, nil
			}
			return []byte(`{"kind":"APIServiceList"}`), status, nil
		})
		if got := table.APIServicesFailed(); got != (status == 503) {
			t.Errorf("after HTTP %d: got %t", status, got)
		}
	}
}
