package resume_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// flushHook is a client that calls a func when its response is flushed.
type flushHook struct {
	*httptest.ResponseRecorder
	onFlush func()
}

func (w flushHook) Flush() { w.onFlush() }

// A drain between two events cancels the attempt, so the rest of an event that has begun to arrive never will.
func TestADrainedWatchDoesNotBeginALongEvent(t *testing.T) {
	for _, resumes := range []bool{true, false} {
		testnet.Run(t, fmt.Sprint("resume ", resumes), func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			testdaemon.Configure(s.Cluster, func(s *forward.Settings) { s.Streams.Resume = resumes })
			watch := func(w http.ResponseWriter, path string) {
				s.Handler.ServeHTTP(w, httptest.NewRequestWithContext(t.Context(), http.MethodGet, path+"?watch=true&resourceVersion=100", nil))
			}
			begin := make(chan struct{})
			sent := make(chan struct{})
			s.Servers[0].Handle("GET "+testdaemon.AllPods, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				w.WriteHeader(http.StatusOK)
				w.(http.Flusher).Flush()
				<-begin
				io.WriteString(w, `{"type":"ADDED","object":{"data":"`+strings.Repeat("x", 10_000))
				w.(http.Flusher).Flush()
				close(sent)
				<-r.Context().Done()
			}))
			client := flushHook{httptest.NewRecorder(), sync.OnceFunc(func() {
				close(begin)
				<-sent
				watch(httptest.NewRecorder(), "/api/v1/missing") // Its response follows those bytes on the connection.
				s.Registry.End(t.Context(), flight.To(s.Cluster), flight.Drain(&flight.EndedError{Reason: flight.CloseDrain}))
			})}
			watch(client, testdaemon.AllPods)
			if client.Code != http.StatusOK || client.Body.Len() > 0 {
				t.Errorf("got %d with %d bytes, want 200 without a part of an event", client.Code, client.Body.Len())
			}
		})
	}
}
