//go:build slow && !race

package sim

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/incident"
)

// These tests check that a full queue of API Priority and Fairness is not taken for lost storage.

// oldQueue is a full queue before Kubernetes 1.29. It rejects a request after 15 s, whatever that one's timeout.
func oldQueue(h http.Handler) http.Handler {
	return incident.Delay(15 * time.Second)(incident.Status(429, 1)(h))
}

func TestPromisedAQueueEndsNothing(t *testing.T) {
	for name, c := range map[string]struct {
		queue func(http.Handler) http.Handler
		minor int
	}{
		"requests are served late":           {incident.Queue(7 * time.Second), 34},
		"requests are rejected late":         {incident.Queue(time.Hour), 29},
		"requests time out at an old server": {oldQueue, 28},
		"further requests are rejected at once": {func(h http.Handler) http.Handler {
			return storageFault(incident.Delay(15 * time.Second)).Wrap(incident.Status(429, 1)(h))
		}, 34},
	} {
		t.Run(name, func(t *testing.T) {
			plan := withPassthrough(2)
			plan.minor = c.minor
			onStage(t, plan, func(s *stage) {
				server, over := s.watchThroughPassthrough()
				s.inject(&incident.Fault{Extent: incident.API, Wrap: c.queue}, server)
				time.Sleep(3 * time.Minute)
				s.staysOpen(over)
				if server.injector.Injected.Load() == 0 {
					s.t.Error("no request has waited")
				}
				if openings := s.openings(server); len(openings) > 0 {
					s.t.Errorf("the breaker has opened: %v", openings)
				}
			})
		})
	}
}

// abortAtTimeout is a handler that hangs after it has begun its response, as when the audit log blocks only then.
func abortAtTimeout(http.Handler) http.Handler {
	return http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	})
}

func TestPromisedConnectionsLeaveAServerThatRespondsOnlyToProbes(t *testing.T) {
	for name, hang := range map[string]func(http.Handler) http.Handler{
		"requests get 504": incident.Delay(time.Hour), "responses are aborted": abortAtTimeout,
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, withPassthrough(2), func(s *stage) {
				server, over := s.watchThroughPassthrough()
				s.inject(&incident.Fault{Extent: incident.API, Wrap: hang}, server)
				s.within("the reset", s.await(over), 30*time.Second)
			})
		})
	}
}

func TestPromisedOverdueReadsMoveWatchesUnlessTheServerQueues(t *testing.T) {
	for name, c := range map[string]struct {
		fault *incident.Fault
		after time.Duration
		moved bool
	}{
		"requests are served late":   {&incident.Fault{Extent: incident.API, Wrap: incident.Queue(7 * time.Second)}, time.Minute, false},
		"requests are rejected late": {&incident.Fault{Extent: incident.API, Wrap: incident.Queue(time.Hour)}, time.Minute, false},
		"requests hang":              {&incident.Fault{Extent: incident.API, Wrap: incident.Delay(time.Hour)}, 25 * time.Second, true},
		"storage hangs":              {storageFault(incident.Delay(time.Hour)), 5 * time.Second, true},
	} {
		t.Run(name, func(t *testing.T) {
			onStage(t, stagePlan{servers: 2, proxy: true}, func(s *stage) {
				watch := s.follow(stageWatch)
				server := s.serverOn(watch.way)
				s.inject(c.fault, server)
				for began := time.Now(); time.Since(began) < c.after; time.Sleep(time.Second) {
					s.expect(stageObject, http.StatusOK, 5*time.Second)
				}
				if s.logs.FilterMessageSnippet("API server is SUSPECT").Len() == 0 {
					s.t.Error("no read was overdue")
				}
				if moved := s.logs.FilterMessageSnippet("moving its watches").Len() > 0; moved != c.moved {
					s.t.Errorf("the watch has moved: %t", moved)
				}
				s.continues(watch, time.Second)
			})
		})
	}
}
