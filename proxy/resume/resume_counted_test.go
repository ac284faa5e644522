package resume_test

import (
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

func TestALossIsCountedOnceAndAsTheClientSawIt(t *testing.T) {
	t.Parallel()
	const event = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"}}}` + "\n"
	later := strings.Replace(event, "7", "8", 1)
	expired := testdaemon.AnswerWith(http.StatusOK, expiredEvent)
	for name, tc := range map[string]struct {
		next       []http.Handler
		more, want string
	}{
		"every server refuses the version": {[]http.Handler{expired}, expiredEvent, "lost impossible"},
		"only the first server refuses":    {[]http.Handler{expired, testdaemon.StaysOpen("application/json", later)}, later, "lost resumed"},
		"the next server repeats an event": {[]http.Handler{testdaemon.StaysOpen("application/json", event)}, "", "lost impossible"},
		"the watch stays quiet":            {[]http.Handler{testdaemon.StaysOpen("application/json", "")}, "", "lost resumed"},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			s.Servers[0].Handle(testdaemon.PodWatches, append([]http.Handler{testdaemon.StaysOpen("application/json", event)}, tc.next...)...)
			events := s.Open(testdaemon.AllPods + "?watch=1&resourceVersion=5")
			s.Read(events, event)
			s.Servers[0].CutConnections()
			s.Read(events, tc.more)
			s.WantResumes(tc.want)
		})
	}
}

func TestAWatchThatEndsAsItWouldDirectlyHasNotFailed(t *testing.T) {
	t.Parallel()
	const event = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"}}}` + "\n"
	const uri = testdaemon.AllPods + "?watch=1&resourceVersion=5"
	testnet.Run(t, "its resource is gone", func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(testdaemon.PodWatches, testdaemon.AnswerWith(http.StatusOK, event), testdaemon.AnswerWith(http.StatusNotFound, "{}"))
		s.Read(s.Open(uri), event)
		s.WantResumes("ended impossible")
	})
	testnet.Run(t, "its version is too old", func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(testdaemon.PodWatches, testdaemon.AnswerWith(http.StatusOK, expiredEvent))
		for range 20 { // the event and the end often arrive in one read
			if got, err := io.ReadAll(s.Open(uri)); err != nil || string(got) != expiredEvent {
				t.Fatalf("got %q, %v", got, err)
			}
		}
		if got := s.Resumed(); len(got) > 0 {
			t.Errorf("counted as %q", got)
		}
	})
}

func TestAWatchThatOnlyAnotherServerRefusesHasFailed(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const event = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"}}}` + "\n"
		s := testdaemon.NewStreams(t, 2)
		var first atomic.Pointer[fakeapi.Server]
		for _, server := range s.Servers {
			server.Handle(testdaemon.PodWatches, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				switch {
				case first.CompareAndSwap(nil, server):
					testdaemon.AnswerWith(http.StatusOK, event).ServeHTTP(w, r)
				case first.Load() == server: // it has stopped
					fakeapi.Hangup().ServeHTTP(w, r)
				default:
					testdaemon.AnswerWith(http.StatusForbidden, "{}").ServeHTTP(w, r)
				}
			}))
		}
		s.Read(s.Open(testdaemon.AllPods+"?watch=1&resourceVersion=5"), event)
		s.WantResumes("ended failed")
	})
}

func TestAStreamThatIsNeverResumedIsCountedWhenItBreaks(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/apis/metrics.k8s.io/v1beta1/pods"
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle("GET "+path, testdaemon.StaysOpen("application/json", "{}\n"))
		s.Read(s.Open(path+"?watch=1"), "{}\n")
		s.Servers[0].CutConnections()
		s.WantResumes("lost impossible")
	})
}

// Before Kubernetes 1.34, nothing says from which version a watch of an empty collection runs.
func TestAWatchWithoutAVersionDoesNotBeginAgain(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(testdaemon.PodWatches, testdaemon.StaysOpen("application/json", ""))
		events := s.Open(testdaemon.AllPods + "?watch=1")
		s.Servers[0].CutConnections()
		s.WantResumes("lost impossible")
		if asked := len(s.Servers[0].Requests(testdaemon.PodWatches)); asked != 1 {
			t.Fatalf("the watch was asked for %d times, want once", asked)
		}
		if _, err := io.ReadAll(events); err == nil {
			t.Error("the watch ends cleanly, want it to break off")
		}
	})
}

func TestAResumeWaitsForRetryAfter(t *testing.T) {
	t.Parallel()
	for name, message := range map[string]string{"of the server": "Too many requests", "of one resource": "storage is (re)initializing"} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			events := s.Watch("&resourceVersion=100")
			s.Next(events, s.History.Happen("ADDED", "a"))
			var mu sync.Mutex
			var refused time.Time
			asked := make(chan time.Duration, 1)
			s.Servers[0].Handle(testdaemon.PodWatches,
				http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					mu.Lock()
					refused = time.Now()
					mu.Unlock()
					w.Header().Set("Retry-After", "1")
					testdaemon.AnswerWith(http.StatusTooManyRequests, `{"kind":"Status","message":"`+message+`"}`).ServeHTTP(w, r)
				}),
				http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					mu.Lock()
					asked <- time.Since(refused)
					mu.Unlock()
					testdaemon.StaysOpen("application/json", "").ServeHTTP(w, r)
				}))
			s.Servers[0].CutConnections()
			if after := <-asked; after < time.Second {
				t.Errorf("the server is asked again after %v, want at least 1 s", after)
			}
		})
	}
}

func TestAWatchLeavesAFrozenServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		s.Replicas[first].Lag(true)
		missed := s.History.Happen("ADDED", "b")
		if n := s.Registry.MoveWatches(t.Context(), flight.AtUpstream(s.Cluster, s.Servers[first].Addr)); n != 1 {
			t.Fatalf("%d watches move, want 1", n)
		}
		s.Next(events, missed)
		s.WantResumes("down resumed")
	})
}
