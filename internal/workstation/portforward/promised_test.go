package portforward

import (
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

// docs/forward.md: while lookups hang, new connections "go to the pod that was used last, after at
// most 3 s".
func TestPromisedLastPodWithinThreeSeconds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := troubledTracker(t, func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() })
		began := time.Now()
		if to, err := tracker.destination(t.Context()); err != nil || to.pod != "web-1" || time.Since(began) > 3*time.Second {
			t.Errorf("destination() = %v, %v after %v, want web-1", to, err, time.Since(began))
		}
	})
}

// docs/forward.md: "A change of pod takes about a second".
func TestPromisedChangeOfPodWithinASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCluster(t)
		tracker := troubledTracker(t, c.ServeHTTP)
		tracker.f.Say = func(string) {}
		if to, err := tracker.destination(t.Context()); err != nil || to.pod != "web-1" {
			t.Fatalf("destination() = %v, %v, want web-1", to, err)
		}
		c.set("pods/web-1", "")
		c.setPod("web-2", "web", "Running", "True", "")
		for began := time.Now(); ; time.Sleep(50 * time.Millisecond) {
			to, err := tracker.destination(t.Context())
			if time.Since(began) > 1100*time.Millisecond {
				t.Fatalf("destination() = %v, %v after %v, want web-2 sooner", to, err, time.Since(began))
			}
			if err == nil && to.pod == "web-2" {
				return
			}
		}
	})
}

// docs/forward.md: without a pod, new connections "wait up to 10 s, then are reset".
func TestPromisedWaitForAPod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tracker := troubledTracker(t, refusing(http.StatusNotFound))
		tracker.f.Say, tracker.f.ConnectTimeout = func(string) {}, defaultConnectTimeout
		began := time.Now()
		if _, err := tracker.f.connect(tracker, 0); err == nil || time.Since(began) != 10*time.Second {
			t.Errorf("connect() = %v after %v", err, time.Since(began))
		}
	})
}
