package resume_test

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// reaction is what a server does with a watch. Its connection is closed afterwards.
type reaction func(net.Conn)

// endsAfter accepts a watch, and sends the last bytes of the response after a time.
func endsAfter(d time.Duration, last string) reaction {
	return func(conn net.Conn) {
		_, _ = io.WriteString(conn, "HTTP/1.1 200 OK\r\nContent-Type: application/json\r\n"+
			"Connection: close\r\nTransfer-Encoding: chunked\r\n\r\n")
		_ = conn.SetReadDeadline(time.Now().Add(d))
		_, _ = io.Copy(io.Discard, conn)
		_, _ = io.WriteString(conn, last)
	}
}

const lastChunk = "0\r\n\r\n"

func forbid(conn net.Conn) {
	_, _ = io.WriteString(conn, "HTTP/1.1 403 Forbidden\r\nConnection: close\r\nContent-Length: 0\r\n\r\n")
}

// scripted is a cluster of the servers a:80 and b:80 for virtual time. b begins drained.
type scripted struct {
	*forward.Cluster

	mu     sync.Mutex
	script []reaction // guarded by mu; for the first watches, after which they stay open
	asked  string     // guarded by mu; the server of each watch
}

func newScripted(t *testing.T, script ...reaction) *scripted {
	s := &scripted{script: script}
	s.Cluster = testdaemon.ClusterOf(t, func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go s.serve(server)
		return client, nil
	}, "a:80", "b:80")
	testdaemon.Configure(s.Cluster, func(s *forward.Settings) { s.Streams.Resume = true })
	s.Pool.Drain("b:80", true)
	return s
}

func (s *scripted) serve(conn net.Conn) {
	defer conn.Close()
	r, err := http.ReadRequest(bufio.NewReader(conn))
	if err != nil || !r.URL.Query().Has("watch") {
		forbid(conn)
		return
	}
	react := endsAfter(time.Hour, lastChunk)
	s.mu.Lock()
	if n := len(s.asked); n < len(s.script) {
		react = s.script[n]
	}
	s.asked += strings.TrimSuffix(r.Host, ":80")
	s.mu.Unlock()
	react(conn)
}

// watch runs a watch for up to a minute, and returns its body and the servers that were asked for it.
func (s *scripted) watch(t *testing.T) (body, asked string) {
	h := proxy.NewHandler(proxy.Options{
		Name: "proxy", Registry: &accesscontrol.Registry{}, Observer: testdaemon.NoObserver{}, APIPrefix: "/", Cluster: s.Cluster,
	})
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	w := httptest.NewRecorder()
	h.ServeHTTP(w, httptest.NewRequestWithContext(ctx, http.MethodGet, testdaemon.AllPods+"?watch=1&resourceVersion=5", nil))
	s.mu.Lock()
	defer s.mu.Unlock()
	return w.Body.String(), s.asked
}

func TestAWatchReturnsToTheOnlyReadyServer(t *testing.T) {
	ends := endsAfter(5*time.Second, lastChunk)
	aborts := endsAfter(5*time.Second, "")
	endsAtOnce := endsAfter(time.Millisecond, lastChunk)
	for name, tc := range map[string]struct {
		script  []reaction
		drained bool
		other   balancer.Class
		want    string
	}{
		"it ends the watch beside a drained server": {script: []reaction{ends, ends}, drained: true, want: "aaa"},
		"it aborts the watch":                       {script: []reaction{aborts}, drained: true, want: "aa"},
		"the other server is degraded":              {script: []reaction{ends}, other: balancer.Degraded, want: "aa"},
		"not if the other server is ready":          {script: []reaction{ends}, other: balancer.Ready, want: "ab"},
		"not if it has ended the watch at once":     {script: []reaction{endsAtOnce}, drained: true, want: "ab"},
		"only once if it then ends it at once":      {script: []reaction{ends, endsAtOnce}, drained: true, want: "aab"},
		"only once if it then refuses it":           {script: []reaction{ends, forbid}, drained: true, want: "aab"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := newScripted(t, tc.script...)
				time.AfterFunc(time.Second, func() {
					s.Pool.Drain("b:80", tc.drained)
					s.Pool.SetClass("b:80", tc.other)
				})
				if _, asked := s.watch(t); asked != tc.want {
					t.Errorf("the watch went to the servers %q, want %q", asked, tc.want)
				}
			})
		})
	}
}

func TestALogReturnsToTheOnlyReadyServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const (
			path   = "/api/v1/namespaces/x/pods/p/log"
			first  = "2026-01-01T00:00:01.000000000Z one\n"
			second = "2026-01-01T00:00:02.000000000Z two\n"
		)
		s := testdaemon.NewStreams(t, 2)
		s.Cluster.Pool.Drain(s.Servers[1].Addr, true)
		losesKubelet := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = io.WriteString(w, first)
			_ = http.NewResponseController(w).Flush()
		})
		continues := testdaemon.StaysOpen("text/plain", first+second)
		s.Servers[0].Handle("GET "+path, losesKubelet, continues)
		s.Servers[0].HandleLogHead(path)
		s.Servers[1].Handle("GET "+path, continues)
		s.Read(s.Open(path+"?follow=true"), "one\ntwo\n")
		if got := s.Servers[1].Requests("GET " + path); len(got) > 0 {
			t.Errorf("the drained server got %d requests", len(got))
		}
	})
}
