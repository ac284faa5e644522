package forward

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestListsThatStartWatchCachesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			caches   watchCaches
			mu       sync.Mutex
			restarts int
			refusing bool
			lists    = map[string]int{}
		)
		ready := func() []upstream.Ready {
			mu.Lock()
			defer mu.Unlock()
			return []upstream.Ready{
				{Upstream: &upstream.Upstream{ID: "a"}},
				{Upstream: &upstream.Upstream{ID: "b"}, Restarts: restarts},
				{Upstream: &upstream.Upstream{ID: "c"}},
			}
		}
		watch := func() (end func()) {
			return caches.add(&cacheUser{groupResource{"example.org", "things"}, "a",
				func(_ context.Context, u *upstream.Upstream) bool {
					mu.Lock()
					defer mu.Unlock()
					lists[u.ID]++
					return !refusing
				}}, ready)
		}
		check := func(when string, change func(), wait time.Duration, want map[string]int) {
			t.Helper()
			mu.Lock()
			change()
			mu.Unlock()
			<-time.After(wait)
			mu.Lock()
			defer mu.Unlock()
			if diff := cmp.Diff(want, lists); diff != "" {
				t.Errorf("lists %s (-want +got)\n%s", when, diff)
			}
			clear(lists)
		}
		nothing := func() {}

		first, second := watch(), watch()
		check("for two watches", nothing, time.Minute, map[string]int{"b": 1, "c": 1})
		first()
		second()
		third := watch()
		check("for a later watch", nothing, time.Minute, map[string]int{})
		check("after a restart", func() { restarts++ }, time.Second, map[string]int{"b": 1})
		check("after ten minutes", nothing, cacheRenewal+time.Second, map[string]int{"b": 1, "c": 1})
		check("that are refused", func() { restarts++; refusing = true }, time.Minute, map[string]int{"b": 5})
		third()
		check("without a watch", nothing, time.Hour, map[string]int{})
	})
}
