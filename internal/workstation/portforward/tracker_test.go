package portforward

import (
	"context"
	"net/http"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// troubledTracker returns a tracker that has found the pod web-1 a minute ago. Since then, trouble
// answers all requests.
func troubledTracker(t *testing.T, trouble http.HandlerFunc) *tracker {
	c, pipe := newCluster(t), NewPipe()
	var troubled atomic.Bool
	server := &http.Server{ReadHeaderTimeout: deadline, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if troubled.Load() {
			trouble(w, r)
		} else {
			c.ServeHTTP(w, r)
		}
	})}
	go server.Serve(pipe)
	targets, err := Parse([]string{"svc/web", ":80"}, "")
	if err != nil {
		t.Fatal(err)
	}
	o := Options{Namespace: "ns", Dial: pipe.Dial}
	f := &forwarder{Options: o, ctx: t.Context(), api: newAPI(o)}
	t.Cleanup(func() {
		f.work.Wait()
		server.Close()
		f.api.transport.CloseIdleConnections()
	})
	tracker := &tracker{Target: targets[0], f: f}
	if _, err := tracker.destination(t.Context()); err != nil {
		t.Fatal(err)
	}
	time.Sleep(time.Minute)
	troubled.Store(true)
	return tracker
}

func refusing(code int) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }
}

// kubectl port-forward looks its pod up only once, so its connections do not depend on etcd.
func TestTheLastPodIsUsedWhileLookupsGetNoAnswer(t *testing.T) {
	for name, trouble := range map[string]http.HandlerFunc{
		"the server throttles":       refusing(http.StatusTooManyRequests),
		"etcd is down":               refusing(http.StatusInternalServerError),
		"the credential has expired": refusing(http.StatusUnauthorized),
		"etcd hangs":                 func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				tracker := troubledTracker(t, trouble)
				ctx, cancel := context.WithTimeout(t.Context(), defaultConnectTimeout/2)
				defer cancel()
				if to, err := tracker.destination(ctx); err != nil || to.pod != "web-1" {
					t.Errorf("destination() = %v, %v, want web-1", to, err)
				}
			})
		})
	}
}

func TestAPodThatWasRefusedIsNotUsedWhileLookupsGetNoAnswer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var code atomic.Int32
		tracker := troubledTracker(t, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(code.Load())) })
		for _, answer := range []int{http.StatusNotFound, http.StatusInternalServerError} {
			code.Store(int32(answer))
			if to, err := tracker.destination(t.Context()); !hasCode(err, answer) {
				t.Errorf("destination() = %v, %v, want HTTP %d", to, err, answer)
			}
		}
	})
}

func TestLookupsHonourRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests atomic.Int32
		tracker := troubledTracker(t, func(w http.ResponseWriter, _ *http.Request) {
			requests.Add(1)
			w.Header().Set("Retry-After", "8")
			w.WriteHeader(http.StatusTooManyRequests)
		})
		for range 10 * time.Second / retryAfter {
			tracker.destination(t.Context())
			time.Sleep(retryAfter)
		}
		if n := requests.Load(); n != 2 {
			t.Errorf("%d requests in 10 s, want 2", n)
		}
	})
}
