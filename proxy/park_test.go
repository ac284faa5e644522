package proxy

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

	"github.com/kuberelay/kuberelay/internal/proxy/admission"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/proxy/flight"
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
func (s *streams) detach() *detachedWatch {
	in, out := io.Pipe()
	ctx, leave := context.WithCancel(s.t.Context())
	w := &detachedWatch{PipeWriter: out, header: http.Header{}, events: json.NewDecoder(in), leave: leave, finished: make(chan struct{})}
	s.handler.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, podsPath+"?watch=true&resourceVersion=100", nil))
	s.t.Cleanup(func() { in.Close(); <-w.finished })
	return w
}

// cleanUps counts what has to happen once for each request.
type cleanUps struct {
	admission.Observer
	registry       *Registry
	attempts, ends atomic.Int32
}

func (c *cleanUps) Begin(r *admission.Request) { r.Tracer = c }
func (c *cleanUps) End(*admission.Request)     { c.ends.Add(1) }

func (*cleanUps) Attempt(_ *upstream.Upstream, h http.Header) http.Header  { return h }
func (*cleanUps) Outcome(*upstream.Upstream, string, bool, *http.Response) {}
func (c *cleanUps) Left()                                                  { c.attempts.Add(1) }

func (c *cleanUps) are(n int32) bool {
	return c.attempts.Load() == n && c.ends.Load() == n && c.registry.Len() == int(1-n)
}

func countCleanUps(h *Handler) *cleanUps {
	c := &cleanUps{registry: h.o.Registry}
	h.admission.Observer = c
	return c
}

func TestAParkedWatchEndsOnce(t *testing.T) {
	for name, end := range map[string]func(*streams, *detachedWatch){
		"its client leaves": func(_ *streams, w *detachedWatch) { w.leave() },
		"a write fails":     func(s *streams, w *detachedWatch) { w.Close(); s.history.Happen("ADDED", "a") },
		"a drain": func(s *streams, _ *detachedWatch) {
			s.registry.End(s.t.Context(), flight.AtUpstream(s.cluster, s.servers[0].Addr), flight.Drain(&flight.EndedError{Reason: flight.CloseDrain}))
		},
		"a panic": func(s *streams, _ *detachedWatch) { plant.At(s.t, "woken watch"); s.history.Happen("ADDED", "a") },
	} {
		for _, resume := range []bool{true, false} {
			t.Run(fmt.Sprint(name, ", resume ", resume), func(t *testing.T) {
				s := newStreams(t, 1)
				s.cluster.Resume = func() bool { return resume }
				done, w := countCleanUps(s.handler), s.detach()
				if !done.are(0) {
					t.Errorf("clean-ups before the end: %+v", done)
				}
				end(s, w)
				if <-w.finished; !done.are(1) {
					t.Errorf("clean-ups: %+v, want one of each", done)
				}
				s.replicas[0].Await(0)
			})
		}
	}
}

func TestAParkedWatchOutlivesItsAPIServer(t *testing.T) {
	s := newStreams(t, 2)
	w := s.detach()
	s.next(w.events, s.history.Happen("ADDED", "a"))
	s.servers[s.history.Serving()].Down()
	s.next(w.events, s.history.Happen("MODIFIED", "a"))
	s.next(w.events, s.history.Happen("DELETED", "a"))
}

func TestClientsThatDoNotReadDelayNoOtherWatch(t *testing.T) {
	s := newStreams(t, 1)
	var watches []*detachedWatch
	for range 30 {
		watches = append(watches, s.detach())
	}
	added, deleted := s.history.Happen("ADDED", "a"), s.history.Happen("DELETED", "a")
	for _, w := range watches { // while all later ones block their workers
		s.next(w.events, added)
		s.next(w.events, deleted)
	}
}

func TestAWatchGoesOnThoughAWorkerPanics(t *testing.T) {
	s := newStreams(t, 1)
	w := s.detach()
	planted := plant.At(t, "worker for watches")
	s.next(w.events, s.history.Happen("ADDED", "a"))
	planted.Await()
}

func TestAPanicBreaksOffAParkedWatch(t *testing.T) {
	for name, detaches := range map[string]bool{"its handler has returned": true, "its handler waits": false} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 1)
			if !detaches {
				server := httptest.NewServer(s.handler)
				t.Cleanup(server.Close)
				s.url = server.URL
			}
			events := s.watch("&resourceVersion=100")
			s.next(events, s.history.Happen("ADDED", "a"))
			plant.At(t, "woken watch")
			var err error
			for err == nil { // an event may come before the watch is parked
				s.history.Happen("MODIFIED", "a")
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
	s := newStreams(t, 1)
	done := countCleanUps(s.handler)
	defer func() {
		if recover() == nil || !done.are(1) {
			t.Errorf("clean-ups: %+v, want a panic and one of each", done)
		}
		s.replicas[0].Await(0)
	}()
	s.handler.ServeHTTP(faultyWriter{httptest.NewRecorder()}, httptest.NewRequest(http.MethodGet, podsPath+"?watch=true", nil))
}
