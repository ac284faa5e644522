package resume_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/resume"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// detachedWatch is a client whose answer outlives its handler. Writes block until
// the test reads the events.
type detachedWatch struct {
	*io.PipeWriter
	header   http.Header
	events   *json.Decoder
	leave    context.CancelFunc
	finished chan struct{}
}

func (w *detachedWatch) Header() http.Header { return w.header }
func (*detachedWatch) WriteHeader(int)       {}
func (*detachedWatch) Flush()                {}
func (w *detachedWatch) Detach() func()      { return func() { close(w.finished) } }

// detach begins a watch, and returns when its handler has returned.
func detach(s *testdaemon.Streams, h http.Handler) *detachedWatch {
	in, out := io.Pipe()
	ctx, leave := context.WithCancel(s.T.Context())
	w := &detachedWatch{PipeWriter: out, header: http.Header{}, events: json.NewDecoder(in), leave: leave, finished: make(chan struct{})}
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, testdaemon.AllPods+"?watch=true&resourceVersion=100", nil))
	s.T.Cleanup(func() { in.Close(); <-w.finished })
	return w
}

// cleanUps counts what has to happen once for each request.
type cleanUps struct {
	accesscontrol.Observer
	gates          *accesscontrol.Listener
	watches        *resume.Listener
	registry       *accesscontrol.Registry
	attempts, ends atomic.Int32
}

func (c *cleanUps) Begin(r *accesscontrol.Request) { r.Tracer = c }
func (c *cleanUps) End(*accesscontrol.Request)     { c.ends.Add(1) }

func (*cleanUps) Attempt(_ *upstream.Upstream, h http.Header) http.Header  { return h }
func (*cleanUps) Outcome(*upstream.Upstream, string, bool, *http.Response) {}
func (c *cleanUps) Left()                                                  { c.attempts.Add(1) }

func (c *cleanUps) are(n int32) bool {
	return c.attempts.Load() == n && c.ends.Load() == n && c.registry.Len() == int(1-n)
}

func TestAParkedWatchEndsOnce(t *testing.T) {
	for name, end := range map[string]func(*testdaemon.Streams, *detachedWatch){
		"its client leaves": func(_ *testdaemon.Streams, w *detachedWatch) { w.leave() },
		"a write fails":     func(s *testdaemon.Streams, w *detachedWatch) { w.Close(); s.History.Happen("ADDED", "a") },
		"a drain": func(s *testdaemon.Streams, _ *detachedWatch) {
			s.Registry.End(s.T.Context(), flight.AtUpstream(s.Cluster, s.Servers[0].Addr), flight.Drain(&flight.EndedError{Reason: flight.CloseDrain}))
		},
		"a panic": func(s *testdaemon.Streams, _ *detachedWatch) {
			plant.At(s.T, "woken watch")
			s.History.Happen("ADDED", "a")
		},
	} {
		for _, resumes := range []bool{true, false} {
			testnet.Run(t, fmt.Sprint(name, ", resume ", resumes), func(t *testing.T) {
				s := testdaemon.NewStreams(t, 1)
				testdaemon.Configure(s.Cluster, func(s *forward.Settings) { s.Streams.Resume = resumes })
				done := countCleanUps(s)
				w := detach(s, done)
				if !done.are(0) {
					t.Errorf("clean-ups before the end: %+v", done)
				}
				end(s, w)
				if <-w.finished; !done.are(1) {
					t.Errorf("clean-ups: %+v, want one of each", done)
				}
				s.Replicas[0].Await(0)
			})
		}
	}
}

func TestAParkedWatchOutlivesItsAPIServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		w := detach(s, s.Handler)
		s.Next(w.events, s.History.Happen("ADDED", "a"))
		s.Servers[s.History.Serving()].Down()
		s.Next(w.events, s.History.Happen("MODIFIED", "a"))
		s.Next(w.events, s.History.Happen("DELETED", "a"))
	})
}

func TestClientsThatDoNotReadDelayNoOtherWatch(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		var watches []*detachedWatch
		for range 30 {
			watches = append(watches, detach(s, s.Handler))
		}
		added, deleted := s.History.Happen("ADDED", "a"), s.History.Happen("DELETED", "a")
		for _, w := range watches { // while all later ones block their workers
			s.Next(w.events, added)
			s.Next(w.events, deleted)
		}
	})
}

func TestAWatchGoesOnThoughAWorkerPanics(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		w := detach(s, s.Handler)
		planted := plant.At(t, "worker for watches")
		s.Next(w.events, s.History.Happen("ADDED", "a"))
		planted.Await()
	})
}

func TestAPanicBreaksOffAParkedWatch(t *testing.T) {
	for name, detaches := range map[string]bool{"its handler has returned": true, "its handler waits": false} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			if !detaches {
				s.URL = testnet.HTTPServer(t, s.Handler).URL
			}
			events := s.Watch("&resourceVersion=100")
			s.Next(events, s.History.Happen("ADDED", "a"))
			plant.At(t, "woken watch")
			var err error
			for err == nil { // an event may come before the watch is parked
				s.History.Happen("MODIFIED", "a")
				_, err = fakeapi.ReadPodEvent(events)
			}
			if !errors.Is(err, io.ErrUnexpectedEOF) {
				t.Errorf("the watch ended with %v, want it broken off", err)
			}
		})
	}
}

// faultyWriter panics when a watch's header is sent.
type faultyWriter struct{ http.ResponseWriter }

func (faultyWriter) Flush() { panic("a bug") }

func TestAPanicBeforeAWatchIsParkedLeavesNothingOpen(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		done := countCleanUps(s)
		defer func() {
			if recover() == nil || !done.are(1) {
				t.Errorf("clean-ups: %+v, want a panic and one of each", done)
			}
			s.Replicas[0].Await(0)
		}()
		done.ServeHTTP(faultyWriter{httptest.NewRecorder()}, httptest.NewRequest(http.MethodGet, testdaemon.AllPods+"?watch=true", nil))
	})
}

// countCleanUps returns a handler of watches that counts their clean-ups.
func countCleanUps(s *testdaemon.Streams) *cleanUps {
	c := &cleanUps{registry: &s.Registry, watches: resume.NewListener(func() bool { return false })}
	c.gates = testdaemon.Gates(s.Cluster, c.registry, c)
	return c
}

func (c *cleanUps) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.watches.Open(&c.gates.Admit(w, r).Request).Serve()
}
