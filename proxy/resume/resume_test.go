package resume_test

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/resume"
)

// TestAResumeSkipsAServerThatLacksTheResource: during an upgrade, some of the API servers
// may not know a new resource yet.
func TestAResumeSkipsAServerThatLacksTheResource(t *testing.T) {
	t.Parallel()
	for name, servers := range map[string]int{"a third one does": 3, "only the lost one does": 2} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, servers)
			events := s.Watch("&resourceVersion=100")
			s.Next(events, s.History.Happen("ADDED", "a"))
			s.History.Lack()
			s.Servers[s.History.Serving()].CutConnections()
			s.Next(events, s.History.Happen("ADDED", "b"))
			asked := 0
			for _, server := range s.Servers {
				asked += len(server.Requests(testdaemon.PodWatches))
			}
			if asked != 3 {
				t.Errorf("%d watches were asked for, want 3: one of them in vain", asked)
			}
			if got := s.Resumed(); len(got) != 1 || got[0] != "lost resumed" {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}

// TestAWatchWaitsForAServerThatLags has the others not know yet what the client has seen.
func TestAWatchWaitsForAServerThatLags(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		s.Replicas[1-first].Lag(true)
		s.Next(events, s.History.Happen("MODIFIED", "a"))
		s.Servers[first].Down()
		s.Replicas[1-first].Await(1)
		missed := s.History.Happen("MODIFIED", "a")
		s.Replicas[1-first].Lag(false)
		s.Next(events, missed)
		s.Next(events, s.History.Happen("DELETED", "a"))
	})
}

// TestALargeObjectOutlivesItsServers: etcd stores at most 1.5 MiB by default, and the
// largest configured limits are twice that.
func TestALargeObjectOutlivesItsServers(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		large := strings.Repeat("x", 3<<20)
		events := s.Watch("&resourceVersion=100")
		want := []fakeapi.PodEvent{s.History.Happen("ADDED", large)}
		for range 3 {
			s.Servers[s.History.Serving()].CutConnections() // in the middle of the event, or after it
			want = append(want, s.History.Happen("MODIFIED", large))
		}
		for _, e := range want {
			got, err := fakeapi.ReadPodEvent(events)
			if err != nil || !cmp.Equal(e, got) {
				t.Fatalf("%v, version %d with %d bytes, want version %d; resumes: %q", err, got.Version, len(got.Name), e.Version, s.Resumed())
			}
		}
		if len(s.Resumed()) == 0 {
			t.Error("nothing was lost")
		}
	})
}

// TestAResumeIsRetriedAfterThrottling: after an API server's death, the others may get more
// requests at once than they accept.
func TestAResumeIsRetriedAfterThrottling(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		busy := s.Servers[1-first]
		busy.Handle("GET "+testdaemon.AllPods, fakeapi.APF())
		s.Servers[first].Down()
		missed := s.History.Happen("ADDED", "b")
		busy.AwaitDone("GET "+testdaemon.AllPods, resume.MaxRejected)
		s.History.Serve(busy, testdaemon.AllPods)
		s.Next(events, missed)
	})
}

// TestEveryResumeMaySkipAServerWithAShortHistory has the first API server that is asked after each
// loss have started too late to know the last event.
func TestEveryResumeMaySkipAServerWithAShortHistory(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 3)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		for range 3 {
			answerOnce(s, func(w http.ResponseWriter) {
				w.Header().Set("Content-Type", "application/json")
				_, _ = io.WriteString(w, `{"type":"ERROR","object":{"kind":"Status","code":410}}`+"\n")
			})
			s.Next(events, s.History.Happen("MODIFIED", "a"))
		}
	})
}

// answerOnce cuts the streams, and has the next request answered by f.
func answerOnce(s *testdaemon.Streams, f func(http.ResponseWriter)) {
	for _, server := range s.Servers {
		server.Handle("GET "+testdaemon.AllPods, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			for _, server := range s.Servers {
				s.History.Serve(server, testdaemon.AllPods)
			}
			f(w)
		}))
	}
	for _, server := range s.Servers {
		server.CutConnections()
	}
}

// TestServersThatBreakOffAllWatchesAreAskedWithPauses: each of them accepts the watch first.
func TestServersThatBreakOffAllWatchesAreAskedWithPauses(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		s.Cluster.Credentials = testdaemon.Anonymous{} // for HTTP/1.1, where a handler can break off
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		asked := make(chan time.Time, 3)
		for _, server := range s.Servers {
			server.Handle(testdaemon.PodWatches, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				select {
				case asked <- time.Now():
				default: // the test is over
				}
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusOK)
				_ = http.NewResponseController(w).Flush()
				panic(http.ErrAbortHandler)
			}))
		}
		for _, server := range s.Servers {
			server.CutConnections()
		}
		first, _, third := <-asked, <-asked, <-asked
		if took := third.Sub(first); took < resume.MinResumeInterval {
			t.Errorf("three watches were asked for in %v", took)
		}
	})
}
