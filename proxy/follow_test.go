package proxy

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"runtime"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/proxy/resume"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

const (
	podsPath   = "/api/v1/pods"
	podWatches = "GET " + podsPath + "?watch=*" // as a pattern of fakeapi
)

// streams are a single listener in front of API servers that have one history.
type streams struct {
	t        testing.TB
	url      string
	history  *fakeapi.History
	servers  []*fakeapi.Server
	replicas []*fakeapi.Replica
	registry Registry
	cluster  *Cluster
	handler  *Handler

	mu      sync.Mutex
	resumes []string                   // guarded by mu
	gaps    []time.Duration            // guarded by mu
	dialed  []weak.Pointer[connection] // guarded by mu
}

// connection is one to an API server.
type connection struct{ *net.TCPConn }

func (s *streams) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, network, address)
	if err != nil {
		return nil, err
	}
	c := &connection{conn.(*net.TCPConn)}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.dialed = append(s.dialed, weak.Make(c))
	return c, nil
}

// held returns how many connections something still refers to.
func (s *streams) held() (n int) {
	runtime.GC()
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, c := range s.dialed {
		if c.Value() != nil {
			n++
		}
	}
	return n
}

// bearer has a token: without a credential, watches do not use HTTP/2.
type bearer struct{ anonymous }

func (bearer) Lease(context.Context) (*auth.Lease, error) { return auth.CallerLease("token"), nil }

func newStreams(t testing.TB, servers int) *streams {
	t.Helper()
	s := &streams{t: t, history: fakeapi.NewHistory(t)}
	pool := balancer.NewPool[*upstream.Upstream](balancer.DefaultConfig(), balancer.Options{})
	var members []balancer.Member[*upstream.Upstream]
	for range servers {
		server := fakeapi.New(t, fakeapi.Options{})
		s.servers = append(s.servers, server)
		s.replicas = append(s.replicas, s.history.Serve(server, podsPath))
		roots := x509.NewCertPool()
		roots.AppendCertsFromPEM(server.CAPEM)
		address, err := url.Parse(server.URL)
		if err != nil {
			t.Fatal(err)
		}
		u := upstream.New(upstream.Options{
			Cluster: "test", ID: server.Addr, URL: address, Dial: s.dial,
			TLS: &tls.Config{RootCAs: roots, ServerName: "kubernetes"},
		})
		t.Cleanup(func() { u.Close(); u.CloseIdle() })
		members = append(members, balancer.Member[*upstream.Upstream]{ID: server.Addr, Value: u})
	}
	pool.Set(members)
	t.Cleanup(func() { pool.Set(nil) })
	s.cluster = &Cluster{
		Name: "test", Pool: pool, Credentials: bearer{}, Groups: apigroups.New(),
		Resume: func() bool { return true },
		Hooks: Hooks{Resumed: func(result, reason string, gap time.Duration) {
			s.mu.Lock()
			defer s.mu.Unlock()
			s.resumes, s.gaps = append(s.resumes, reason+" "+result), append(s.gaps, gap)
		}},
	}
	s.handler = NewHandler(Options{Listener: "proxy", Registry: &s.registry, Recorder: forgetful{}, APIPrefix: "/", Cluster: s.cluster})
	s.url = serverFor(t, s.handler).URL
	return s
}

// watch begins a watch and returns its events.
func (s *streams) watch(query string) *json.Decoder {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url+podsPath+"?watch=true"+query, nil)
	if err != nil {
		s.t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		s.t.Fatalf("status %d", resp.StatusCode)
	}
	return json.NewDecoder(resp.Body)
}

func (s *streams) next(d *json.Decoder, want fakeapi.PodEvent) {
	s.t.Helper()
	got, err := fakeapi.ReadPodEvent(d)
	if err != nil {
		s.t.Fatalf("%v, want %v; resumes: %v", err, want, s.resumed())
	}
	if diff := cmp.Diff(want, got); diff != "" {
		s.t.Fatalf("(-want +got)\n%s", diff)
	}
}

func (s *streams) resumed() []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return append([]string(nil), s.resumes...)
}

func TestAWatchOutlivesItsAPIServer(t *testing.T) {
	for _, tc := range []struct {
		name string
		lose func(s *streams, server int)
		want string
	}{
		{"killed", func(s *streams, server int) { s.servers[server].Down() }, "lost resumed"},
		{"its connections cut", func(s *streams, server int) { s.servers[server].CutConnections() }, "lost resumed"},
		{"shut down", func(s *streams, server int) { s.replicas[server].End() }, "ended resumed"},
		{"DOWN", func(s *streams, server int) {
			s.registry.End(s.t.Context(), flight.AtUpstream(s.cluster, s.servers[server].Addr), flight.Cut)
		}, "down resumed"},
		{"drained", func(s *streams, server int) {
			s.registry.End(s.t.Context(), flight.AtUpstream(s.cluster, s.servers[server].Addr), flight.Drain(&flight.EndedError{Reason: flight.CloseDrain, Moves: true}))
		}, "drained resumed"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newStreams(t, 3)
			s.history.Happen("ADDED", "before")
			events := s.watch("&resourceVersion=101&timeoutSeconds=600")
			s.next(events, s.history.Happen("ADDED", "a"))
			first := s.history.Serving()
			tc.lose(s, first)
			s.replicas[first].Await(0)
			missed := s.history.Happen("MODIFIED", "a")
			s.next(events, missed)
			s.next(events, s.history.Happen("DELETED", "a"))
			if got := s.resumed(); len(got) != 1 || got[0] != tc.want {
				t.Errorf("resumes: %q, want %q", got, tc.want)
			}
			if _, ever := s.replicas[first].Watchers(); ever != 1 {
				t.Errorf("the API server that was lost had %d watches, want 1", ever)
			}
		})
	}
}

func TestAWatchWithoutAVersionOutlivesItsAPIServer(t *testing.T) {
	s := newStreams(t, 2)
	one, two := s.history.Happen("ADDED", "one"), s.history.Happen("ADDED", "two")
	events := s.watch("")
	s.next(events, two) // an initial state has no order
	s.next(events, one)
	s.servers[s.history.Serving()].Down()
	s.next(events, s.history.Happen("DELETED", "one"))
}

func TestTheNextAPIServerIsAskedWithTheSameAuditID(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100&timeoutSeconds=600&labelSelector=a")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	s.servers[first].Down()
	s.next(events, s.history.Happen("ADDED", "b"))
	before, after := s.servers[first].Requests(podWatches), s.servers[1-first].Requests(podWatches)
	if len(before) != 1 || len(after) != 1 {
		t.Fatalf("%d and %d requests, want 1 and 1", len(before), len(after))
	}
	if id := before[0].Header.Get("Audit-Id"); id == "" || after[0].Header.Get("Audit-Id") != id {
		t.Errorf("Audit-ID %q, then %q", id, after[0].Header.Get("Audit-Id"))
	}
	_, raw, _ := strings.Cut(after[0].Target, "?")
	query, err := url.ParseQuery(raw)
	if err != nil {
		t.Fatal(err)
	}
	if query.Get("resourceVersion") != "101" || query.Get("labelSelector") != "a" || query.Get("timeoutSeconds") == "" {
		t.Errorf("the next API server is asked %s", raw)
	}
}

// An initial state has no order: nobody knows what of it the client lacks.
func TestAWatchEndsAtOnceWhereItCannotGoOn(t *testing.T) {
	// The pause before a resume would delay every one of them; a busy machine, only some.
	for range 5 {
		if timeToEndOfInitialState(t) < resume.MinResumeInterval {
			return
		}
	}
	t.Errorf("no watch ended within %v", resume.MinResumeInterval)
}

func timeToEndOfInitialState(t *testing.T) time.Duration {
	s := newStreams(t, 2)
	one := s.history.Happen("ADDED", "one")
	for _, server := range s.servers {
		server.Handle("GET "+podsPath, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"type":"ADDED","object":{"metadata":{"name":"one","resourceVersion":"101"}}}`+"\n")
		}))
	}
	began := time.Now()
	events := s.watch("")
	s.next(events, one)
	if _, err := fakeapi.ReadPodEvent(events); err != io.EOF {
		t.Errorf("%v, want a clean end", err)
	}
	took := time.Since(began)
	if got := s.resumed(); len(got) != 1 || got[0] != "ended impossible" {
		t.Errorf("resumes: %q", got)
	}
	return took
}

// What the API servers have forgotten, the client must read of them.
func TestAWatchEndsWithTheErrorOfTheAPIServers(t *testing.T) {
	s := newStreams(t, 3)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	for _, server := range s.servers {
		server.Down()
	}
	s.history.Happen("ADDED", "b")
	s.history.Compact()
	for _, server := range s.servers {
		server.Up()
	}
	s.next(events, fakeapi.PodEvent{Type: "ERROR"})
	if _, err := fakeapi.ReadPodEvent(events); err != io.EOF {
		t.Errorf("%v, want a clean end", err)
	}
}

func TestAWatchWaitsForAnAPIServer(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	for _, server := range s.servers {
		server.Down()
	}
	missed := s.history.Happen("MODIFIED", "a")
	time.AfterFunc(300*time.Millisecond, s.servers[0].Up)
	s.next(events, missed)
}

func TestEndsThatAreNotTheAPIServers(t *testing.T) {
	for _, tc := range []struct {
		name, query string
		end         func(s *streams)
	}{
		{"kuberelay stops", "&resourceVersion=100", func(s *streams) {
			s.handler.Drain()
			s.registry.End(s.t.Context(), flight.Match{}, flight.Stop)
		}},
		{"the cluster was replaced", "&resourceVersion=100", func(s *streams) {
			s.registry.End(s.t.Context(), flight.To(s.cluster), flight.Drain(&flight.EndedError{Reason: flight.CloseReload}))
		}},
		{"its time is over", "&resourceVersion=100&timeoutSeconds=1", func(*streams) {}},
	} {
		t.Run(tc.name, func(t *testing.T) {
			s := newStreams(t, 2)
			events := s.watch(tc.query)
			s.next(events, s.history.Happen("ADDED", "a"))
			tc.end(s)
			if event, err := fakeapi.ReadPodEvent(events); err != io.EOF {
				t.Errorf("%v, %v, want a clean end", event, err)
			}
			if got := s.resumed(); len(got) != 0 {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}

// All watches of a server that dies go on, and each one has every event.
func TestManyWatchesOutliveTheirAPIServer(t *testing.T) {
	const watches = 200
	s := newStreams(t, 3)
	var all sync.WaitGroup
	want := make([]fakeapi.PodEvent, 0, 60)
	for i := range cap(want) {
		want = append(want, fakeapi.PodEvent{Type: "ADDED", Name: strconv.Itoa(i), Version: 101 + i})
	}
	got := make([][]fakeapi.PodEvent, watches)
	for i := range got {
		events := s.watch("&resourceVersion=100")
		all.Go(func() {
			for range want {
				event, err := fakeapi.ReadPodEvent(events)
				if err != nil {
					t.Errorf("watch %d: %v after %d events", i, err, len(got[i]))
					return
				}
				got[i] = append(got[i], event)
			}
		})
	}
	for i, event := range want {
		s.history.Happen(event.Type, event.Name)
		if i%20 == 10 {
			server := s.history.Serving()
			s.servers[server].Down()
			s.replicas[server].Await(0)
			s.servers[server].Up()
		}
	}
	all.Wait()
	for i := range got {
		if diff := cmp.Diff(want, got[i]); diff != "" {
			t.Fatalf("watch %d (-want +got)\n%s", i, diff)
		}
	}
}

// followedLog is a container's log as every API server sends it.
type followedLog struct {
	mu      sync.Mutex
	lines   []string      // guarded by mu; with their time stamps
	changed chan struct{} // guarded by mu
}

func (l *followedLog) write(line string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.lines = append(l.lines, fmt.Sprintf("2026-12-31T23:59:%02d.%09dZ %s\n", len(l.lines)/3, len(l.lines), line))
	close(l.changed)
	l.changed = make(chan struct{})
}

func (l *followedLog) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	since, _ := time.Parse(time.RFC3339, r.URL.Query().Get("sinceTime"))
	w.Header().Set("Content-Type", "text/plain")
	for sent := 0; ; {
		l.mu.Lock()
		lines, changed := l.lines[sent:], l.changed
		l.mu.Unlock()
		sent += len(lines)
		for _, line := range lines {
			stamp, text, _ := strings.Cut(line, " ")
			if at, _ := time.Parse(time.RFC3339Nano, stamp); at.Before(since) {
				continue
			}
			if r.URL.Query().Get("timestamps") == "true" {
				text = line
			}
			_, _ = io.WriteString(w, text) // the client may be gone
		}
		_ = http.NewResponseController(w).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

func TestAFollowedLogOutlivesItsAPIServer(t *testing.T) {
	const path = "/api/v1/namespaces/default/pods/p/log"
	s := newStreams(t, 2)
	log := &followedLog{changed: make(chan struct{})}
	for _, server := range s.servers {
		server.Handle("GET "+path, log)
	}
	log.write("before the tail")
	log.write("0")
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.url+path+"?follow=true&container=c", nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := http.DefaultClient.Do(request)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	lines := bufio.NewReader(resp.Body)
	read := func(want string) {
		t.Helper()
		if line, err := lines.ReadString('\n'); err != nil || line != want+"\n" {
			t.Fatalf("%q, %v, want %q; resumes: %v", line, err, want, s.resumed())
		}
	}
	read("before the tail")
	read("0")
	for i := range 20 {
		if i%5 == 2 {
			for _, server := range s.servers {
				server.CutConnections()
			}
		}
		log.write(strconv.Itoa(i + 1))
		read(strconv.Itoa(i + 1))
	}
	if got := s.resumed(); len(got) < 4 { // more, if it was already at the second server when that was cut
		t.Errorf("resumes: %q, want 4", got)
	}
}

// The next API server's kubelet has other lines: the container was restarted.
func TestALogThatCannotGoOnLeavesNoConnection(t *testing.T) {
	const path = "/api/v1/namespaces/default/pods/p/log"
	s := newStreams(t, 2)
	before, after := &followedLog{changed: make(chan struct{})}, &followedLog{changed: make(chan struct{})}
	var asked atomic.Int32
	for _, server := range s.servers {
		server.Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if asked.Add(1) == 1 {
				before.ServeHTTP(w, r)
				return
			}
			after.ServeHTTP(w, r)
		}))
	}
	before.write("first")
	for range 10 {
		after.write("other")
	}
	resp, err := http.Get(s.url + path + "?follow=true")
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	if line, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil || line != "first\n" {
		t.Fatalf("%q, %v", line, err)
	}
	for _, server := range s.servers {
		server.CutConnections()
	}
	if rest, err := io.ReadAll(resp.Body); err == nil || len(rest) > 0 {
		t.Errorf("%q, %v, want the log to break off", rest, err)
	}
	deadline := time.Now().Add(10 * time.Second)
	for s.held() > 0 {
		if time.Now().After(deadline) {
			t.Fatalf("%d of %d connections are not forgotten", s.held(), len(s.dialed))
		}
		runtime.Gosched()
	}
}

func TestAWatchWithoutAnAPIServerDoesNotHoldUpAStop(t *testing.T) {
	s := newStreams(t, 2)
	searching := make(chan struct{}, 1)
	s.cluster.Hooks.NoUpstream = func() {
		select {
		case searching <- struct{}{}:
		default:
		}
	}
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	for _, server := range s.servers {
		server.Down()
	}
	<-searching
	stopped := time.Now()
	s.handler.Drain()
	s.registry.End(t.Context(), flight.Match{}, flight.Stop)
	if event, err := fakeapi.ReadPodEvent(events); err != io.EOF {
		t.Errorf("%v, %v, want a clean end", event, err)
	}
	if took := time.Since(stopped); took > resume.ResumeWindow/3 {
		t.Errorf("the watch ended after %v", took)
	}
}
