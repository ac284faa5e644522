package proxy

import (
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/proxy/resume"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// TestAWatchPassesByAServerThatDoesNotServeIt: during an upgrade, some of the API servers
// may not know a new resource yet.
func TestAWatchPassesByAServerThatDoesNotServeIt(t *testing.T) {
	for name, servers := range map[string]int{"a third one does": 3, "only the lost one does": 2} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, servers)
			events := s.watch("&resourceVersion=100")
			s.next(events, s.history.Happen("ADDED", "a"))
			s.history.Lack()
			s.servers[s.history.Serving()].CutConnections()
			s.next(events, s.history.Happen("ADDED", "b"))
			asked := 0
			for _, server := range s.servers {
				asked += len(server.Requests(podWatches))
			}
			if asked != 3 {
				t.Errorf("%d watches were asked for, want 3: one of them in vain", asked)
			}
			if got := s.resumed(); len(got) != 1 || got[0] != "lost resumed" {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}

// TestAWatchWaitsForAServerThatLags has the others not know yet what the client has seen.
func TestAWatchWaitsForAServerThatLags(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	s.replicas[1-first].Lag(true)
	s.next(events, s.history.Happen("MODIFIED", "a"))
	s.servers[first].Down()
	s.replicas[1-first].Await(1)
	missed := s.history.Happen("MODIFIED", "a")
	s.replicas[1-first].Lag(false)
	s.next(events, missed)
	s.next(events, s.history.Happen("DELETED", "a"))
}

// TestALargeObjectOutlivesItsServers: etcd stores at most 1.5 MiB by default, and the
// largest configured limits are twice that.
func TestALargeObjectOutlivesItsServers(t *testing.T) {
	s := newStreams(t, 2)
	large := strings.Repeat("x", 3<<20)
	events := s.watch("&resourceVersion=100")
	want := []fakeapi.PodEvent{s.history.Happen("ADDED", large)}
	for range 3 {
		s.servers[s.history.Serving()].CutConnections() // in the middle of the event, or after it
		want = append(want, s.history.Happen("MODIFIED", large))
	}
	for _, e := range want {
		got, err := fakeapi.ReadPodEvent(events)
		if err != nil || !cmp.Equal(e, got) {
			t.Fatalf("%v, version %d with %d bytes, want version %d; resumes: %q", err, got.Version, len(got.Name), e.Version, s.resumed())
		}
	}
	if len(s.resumed()) == 0 {
		t.Error("nothing was lost")
	}
}

// TestAWatchOutlivesABusyTime: after an API server's death, the others may get more
// requests at once than they accept.
func TestAWatchOutlivesABusyTime(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	busy := s.servers[1-first]
	busy.Handle("GET "+podsPath, fakeapi.APF())
	s.servers[first].Down()
	missed := s.history.Happen("ADDED", "b")
	busy.AwaitDone("GET "+podsPath, resume.MaxRejected)
	s.history.Serve(busy, podsPath)
	s.next(events, missed)
}

// TestAWatchPassesByAServerThatHangs has the first of the others that is asked accept the
// watch and say nothing.
func TestAWatchPassesByAServerThatHangs(t *testing.T) {
	s := newStreams(t, 3)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	for i, server := range s.servers {
		if i != first {
			server.Handle("GET "+podsPath, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				s.history.Serve(s.servers[3-first-i], podsPath)
				<-r.Context().Done()
			}))
		}
	}
	s.servers[first].Down()
	s.next(events, s.history.Happen("ADDED", "b"))
}

// TestAWatchMayMeetShortHistoriesAgain has the first API server that is asked after each
// loss have started too late to know the last event.
func TestAWatchMayMeetShortHistoriesAgain(t *testing.T) {
	s := newStreams(t, 3)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	for range 3 {
		s.answerOnce(func(w http.ResponseWriter) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"type":"ERROR","object":{"kind":"Status","code":410}}`+"\n")
		})
		s.next(events, s.history.Happen("MODIFIED", "a"))
	}
}

// answerOnce cuts the streams, and has the next request answered by f.
func (s *streams) answerOnce(f func(http.ResponseWriter)) {
	for _, server := range s.servers {
		server.Handle("GET "+podsPath, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			for _, server := range s.servers {
				s.history.Serve(server, podsPath)
			}
			f(w)
		}))
	}
	for _, server := range s.servers {
		server.CutConnections()
	}
}

// TestServersThatBreakOffAllWatchesAreAskedWithPauses: each of them accepts the watch first.
func TestServersThatBreakOffAllWatchesAreAskedWithPauses(t *testing.T) {
	s := newStreams(t, 2)
	s.cluster.Credentials = anonymous{} // for HTTP/1.1, where a handler can break off
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	asked := make(chan time.Time, 3)
	for _, server := range s.servers {
		server.Handle(podWatches, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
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
	for _, server := range s.servers {
		server.CutConnections()
	}
	first, _, third := <-asked, <-asked, <-asked
	if took := third.Sub(first); took < resume.MinResumeInterval {
		t.Errorf("three watches were asked for in %v", took)
	}
}
