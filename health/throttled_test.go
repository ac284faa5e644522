package health

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestA429IsNoRecovery(t *testing.T) {
	for name, failure := range map[string]behaviour{
		"from a failed check":    notReady(true, "informer-sync"),
		"from reset connections": resets,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newHarness(t, DefaultConfig(), targets("a b")...)
				b.run()
				b.prober.set("a", failure)
				b.until(time.Minute)
				failed := b.group.State("a")
				if failed == Ready {
					t.Fatal("the failing server is READY")
				}

				b.prober.set("a", responds(Result{Kind: Pass, Code: http.StatusTooManyRequests}))
				if b.until(5 * time.Minute); b.group.State("a") != failed {
					t.Errorf("after 429s, the server is %v, want still %v", b.group.State("a"), failed)
				}
				b.prober.set("a", up)
				if b.until(10 * time.Minute); b.group.State("a") != Ready {
					t.Errorf("after 200s, the server is %v", b.group.State("a"))
				}
			})
		})
	}
}
