package resume_test

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// These tests change the memory bound of the process, so they do not run in parallel.

// stalledClient is a client without a buffer: a write blocks until the test reads.
type stalledClient struct {
	out     *io.PipeWriter
	header  http.Header
	writing atomic.Bool
}

func (c *stalledClient) Header() http.Header { return c.header }
func (*stalledClient) WriteHeader(int)       {}
func (*stalledClient) Flush()                {}
func (c *stalledClient) Abort()              { c.out.CloseWithError(http.ErrAbortHandler) }

func (c *stalledClient) Write(p []byte) (int, error) {
	c.writing.Store(true)
	return c.out.Write(p)
}

// stall returns when the response's first bytes wait for the client.
func stall(s *testdaemon.Streams, uri string) io.Reader {
	in, out := io.Pipe()
	c, done := &stalledClient{out: out, header: http.Header{}}, make(chan struct{})
	r := httptest.NewRequestWithContext(s.T.Context(), http.MethodGet, uri, nil)
	r.Header.Set("Accept-Encoding", "gzip")
	go func() {
		defer close(done)
		defer out.Close()
		s.Handler.ServeHTTP(c, r)
	}()
	s.T.Cleanup(func() { in.Close(); <-done })
	testdaemon.Eventually(s.T, "the client stalls", c.writing.Load)
	return in
}

// openStream is an API server's response, which sends what the test gives it.
type openStream struct {
	pieces    chan string
	gzip      bool
	cancelled atomic.Bool
}

func newOpenStream(first string) *openStream {
	o := &openStream{pieces: make(chan string, 2)}
	o.pieces <- first
	return o
}

func (o *openStream) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	defer o.cancelled.Store(true)
	w.Header().Set("Content-Type", "application/json")
	if o.gzip {
		w.Header().Set("Content-Encoding", "gzip")
	}
	for http.NewResponseController(w).Flush() == nil {
		select {
		case piece := <-o.pieces:
			if o.gzip {
				member, _ := gzip.NewWriterLevel(w, gzip.NoCompression)
				io.WriteString(member, piece)
				member.Close()
			} else {
				io.WriteString(w, piece)
			}
		case <-r.Context().Done():
			return
		}
	}
}

// overflow sends more than the bound, and waits until the stream is cancelled for it.
func (o *openStream) overflow(t *testing.T, bound int, piece string) {
	t.Helper()
	defer h2client.MemoryBound.Store(h2client.MemoryBound.Swap(int64(bound)))
	o.pieces <- piece
	testdaemon.Eventually(t, "the stream is cancelled at the API server", o.cancelled.Load)
}

// podEvents returns the events with the versions after one and up to another, each of about that size.
func podEvents(kind string, after, last, size int) string {
	var b strings.Builder
	for version := after + 1; version <= last; version++ {
		fmt.Fprintf(&b, `{"type":%q,"object":{"metadata":{"resourceVersion":"%d"},"spec":%q}}`+"\n", kind, version, strings.Repeat("x", size))
	}
	return b.String()
}

// continuing serves the modifications after the requested version.
func continuing(last, size int) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		after, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
		newOpenStream(podEvents("MODIFIED", after, last, size)).ServeHTTP(w, r)
	}
}

const fromVersionOne = testdaemon.AllPods + "?watch=true&resourceVersion=1"

func TestAnEvictedWatchIsResumedWhenItsClientReadsAgain(t *testing.T) {
	for name, size := range map[string]int{"between events": 2 << 10, "within an event": 20 << 10} {
		testnet.Run(t, name, func(t *testing.T) {
			s, first := testdaemon.NewStreams(t, 1), newOpenStream(podEvents("MODIFIED", 1, 2, size))
			s.Servers[0].Handle(testdaemon.PodWatches, first, continuing(60, size))
			body := stall(s, fromVersionOne)
			first.overflow(t, 64<<10, podEvents("MODIFIED", 2, 50, size))
			if n := len(s.Servers[0].Requests(testdaemon.PodWatches)); n != 1 {
				t.Errorf("%d requests before the client reads again, want 1", n)
			}
			s.Read(body, podEvents("MODIFIED", 1, 60, size))
			s.WantResumes("unread resumed")
		})
	}
}

func TestAnEvictedWatchThatCannotBeResumedEndsWithAnError(t *testing.T) {
	const expired = `{"type":"ERROR","object":{"kind":"Status","code":410}}` + "\n"
	for name, tc := range map[string]struct {
		uri, lastEvent string
		after          int
		err            error
	}{
		"during its initial events":   {uri: testdaemon.AllPods + "?watch=true", after: 1, err: http.ErrAbortHandler},
		"its version is not a number": {uri: fromVersionOne + "x", after: 1, err: http.ErrAbortHandler},
		"its version is too old":      {uri: fromVersionOne, after: 1, lastEvent: `"code":410`},
		"etcd was restored":           {uri: fromVersionOne, after: 5000, lastEvent: "5001"},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			event := podEvents("ADDED", tc.after, tc.after+1, 10)
			s, first := testdaemon.NewStreams(t, 1), newOpenStream(event)
			s.Servers[0].Handle(testdaemon.PodWatches, first, testdaemon.AnswerWith(http.StatusOK, expired))
			body := stall(s, tc.uri)
			first.overflow(t, 64<<10, podEvents("ADDED", tc.after+1, tc.after+50, 2<<10))
			s.Read(body, event)
			rest, err := io.ReadAll(body)
			if err != tc.err || !bytes.Contains(rest, []byte(tc.lastEvent)) || bytes.Contains(rest, []byte("ADDED")) {
				t.Errorf("the client then gets %.200q and %v, want %q and %v", rest, err, tc.lastEvent, tc.err)
			}
			s.WantResumes("unread impossible")
		})
	}
}

func TestAResumableWatchIsEvictedBeforeInitialEvents(t *testing.T) {
	for name, tc := range map[string]struct {
		sharing stream.Sharing
		gzip    bool
	}{
		"plain": {stream.ShareOff, false}, "compressed": {stream.ShareOff, true}, "compressed and shareable": {stream.ShareOn, true},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			testdaemon.Configure(s.Cluster, func(s *forward.Settings) { s.Streams.Share = tc.sharing })
			initial, live := newOpenStream(podEvents("ADDED", 1, 2, 10)), newOpenStream(podEvents("MODIFIED", 1, 2, 10))
			live.gzip = tc.gzip
			s.Servers[0].Handle(testdaemon.PodWatches, initial, live)
			body := stall(s, testdaemon.AllPods+"?watch=true&labelSelector=a")
			stall(s, fromVersionOne)
			defer h2client.MemoryBound.Store(h2client.MemoryBound.Swap(128 << 10))
			initial.pieces <- podEvents("ADDED", 2, 50, 2<<10)
			live.overflow(t, 128<<10, podEvents("MODIFIED", 2, 50, 2<<10))
			s.Read(body, podEvents("ADDED", 1, 2, 10)+podEvents("ADDED", 2, 50, 2<<10))
		})
	}
}

func TestAnEvictedLogIsResumedWhenItsClientReadsAgain(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/a/pods/p/log"
		var lines []string
		for i := range 100 {
			lines = append(lines, fmt.Sprintf("%s %2000d\n", time.Unix(int64(1e9+i), 0).UTC().Format("2006-01-02T15:04:05.000000000Z"), i))
		}
		s, first, all := testdaemon.NewStreams(t, 1), newOpenStream(lines[0]+lines[1]), strings.Join(lines, "")
		s.Servers[0].Handle("GET "+path, first, newOpenStream(all))
		body := stall(s, path+"?follow=true&timestamps=true")
		first.overflow(t, 64<<10, strings.Join(lines[2:], ""))
		s.Read(body, all)
		s.WantResumes("unread resumed")
	})
}
