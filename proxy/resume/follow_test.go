package resume_test

import (
	"bufio"
	"fmt"
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/resume"
)

func TestAWatchOutlivesItsAPIServer(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name string
		lose func(s *testdaemon.Streams, server int)
		want string
	}{
		{"killed", func(s *testdaemon.Streams, server int) { s.Servers[server].Down() }, "lost resumed"},
		{"its connections cut", func(s *testdaemon.Streams, server int) { s.Servers[server].CutConnections() }, "lost resumed"},
		{"shut down", func(s *testdaemon.Streams, server int) { s.Replicas[server].End() }, "ended resumed"},
		{"DOWN", func(s *testdaemon.Streams, server int) {
			s.Registry.End(s.T.Context(), flight.AtUpstream(s.Cluster, s.Servers[server].Addr), flight.Cut)
		}, "down resumed"},
		{"drained", func(s *testdaemon.Streams, server int) {
			s.Registry.End(s.T.Context(), flight.AtUpstream(s.Cluster, s.Servers[server].Addr), flight.Drain(&flight.EndedError{Reason: flight.CloseDrain, Moves: true}))
		}, "drained resumed"},
	} {
		testnet.Run(t, tc.name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 3)
			s.History.Happen("ADDED", "before")
			events := s.Watch("&resourceVersion=101&timeoutSeconds=600")
			s.Next(events, s.History.Happen("ADDED", "a"))
			first := s.History.Serving()
			tc.lose(s, first)
			s.Replicas[first].Await(0)
			missed := s.History.Happen("MODIFIED", "a")
			s.Next(events, missed)
			s.Next(events, s.History.Happen("DELETED", "a"))
			if got := s.Resumed(); len(got) != 1 || got[0] != tc.want {
				t.Errorf("resumes: %q, want %q", got, tc.want)
			}
			if _, ever := s.Replicas[first].Watchers(); ever != 1 {
				t.Errorf("the API server that was lost had %d watches, want 1", ever)
			}
		})
	}
}

func TestAWatchWithoutAVersionOutlivesItsAPIServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		one, two := s.History.Happen("ADDED", "one"), s.History.Happen("ADDED", "two")
		events := s.Watch("")
		s.Next(events, two) // an initial state has no order
		s.Next(events, one)
		s.Servers[s.History.Serving()].Down()
		s.Next(events, s.History.Happen("DELETED", "one"))
	})
}

// An initial state has no order: nobody knows what of it the client lacks.
func TestAWatchThatCannotBeResumedEndsAtOnce(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		if took := timeToEndOfInitialState(t); took >= resume.MinResumeInterval {
			t.Errorf("the watch ended after %v, want less than the pause before a resume, %v", took, resume.MinResumeInterval)
		}
	})
}

func timeToEndOfInitialState(t *testing.T) time.Duration {
	s := testdaemon.NewStreams(t, 2)
	one := s.History.Happen("ADDED", "one")
	for _, server := range s.Servers {
		server.Handle("GET "+testdaemon.AllPods, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			_, _ = io.WriteString(w, `{"type":"ADDED","object":{"metadata":{"name":"one","resourceVersion":"101"}}}`+"\n")
		}))
	}
	began := time.Now()
	events := s.Watch("")
	s.Next(events, one)
	if _, err := fakeapi.ReadPodEvent(events); err != io.EOF {
		t.Errorf("%v, want a clean end", err)
	}
	took := time.Since(began)
	if got := s.Resumed(); len(got) != 1 || got[0] != "ended impossible" {
		t.Errorf("resumes: %q", got)
	}
	return took
}

// What the API servers have forgotten, the client must read of them.
func TestAWatchEndsWithTheErrorOfTheAPIServers(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 3)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		for _, server := range s.Servers {
			server.Down()
		}
		s.History.Happen("ADDED", "b")
		s.History.Compact()
		for _, server := range s.Servers {
			server.Up()
		}
		s.Next(events, fakeapi.PodEvent{Type: "ERROR"})
		if _, err := fakeapi.ReadPodEvent(events); err != io.EOF {
			t.Errorf("%v, want a clean end", err)
		}
	})
}

func TestAWatchWaitsForAnAPIServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		searching := noUpstream(s)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		for _, server := range s.Servers {
			server.Down()
		}
		missed := s.History.Happen("MODIFIED", "a")
		<-searching
		s.Servers[0].Up()
		s.Next(events, missed)
	})
}

func TestAWatchThatKuberelayOrItsTimeoutEndsIsNotResumed(t *testing.T) {
	t.Parallel()
	for _, tc := range []struct {
		name, query string
		end         func(s *testdaemon.Streams)
	}{
		{"kuberelay stops", "&resourceVersion=100", func(s *testdaemon.Streams) {
			s.Handler.Drain()
			s.Registry.End(s.T.Context(), flight.Match{}, flight.Stop)
		}},
		{"the cluster was replaced", "&resourceVersion=100", func(s *testdaemon.Streams) {
			s.Registry.End(s.T.Context(), flight.To(s.Cluster), flight.Drain(&flight.EndedError{Reason: flight.CloseReload}))
		}},
		{"its time is over", "&resourceVersion=100&timeoutSeconds=1", func(*testdaemon.Streams) {}},
	} {
		testnet.Run(t, tc.name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 2)
			added := s.History.Happen("ADDED", "a") // before the watch, whose timeout may be short
			events := s.Watch(tc.query)
			s.Next(events, added)
			tc.end(s)
			if event, err := fakeapi.ReadPodEvent(events); err != io.EOF {
				t.Errorf("%v, %v, want a clean end", event, err)
			}
			if got := s.Resumed(); len(got) != 0 {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}

// All watches of a server that dies go on, and each one has every event.
func TestManyWatchesOutliveTheirAPIServer(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const watches = 200
		s := testdaemon.NewStreams(t, 3)
		var all sync.WaitGroup
		want := make([]fakeapi.PodEvent, 0, 60)
		for i := range cap(want) {
			want = append(want, fakeapi.PodEvent{Type: "ADDED", Name: strconv.Itoa(i), Version: 101 + i})
		}
		got := make([][]fakeapi.PodEvent, watches)
		for i := range got {
			events := s.Watch("&resourceVersion=100")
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
			s.History.Happen(event.Type, event.Name)
			if i%20 == 10 {
				server := s.History.Serving()
				s.Servers[server].Down()
				s.Replicas[server].Await(0)
				s.Servers[server].Up()
			}
		}
		all.Wait()
		for i := range got {
			if diff := cmp.Diff(want, got[i]); diff != "" {
				t.Fatalf("watch %d (-want +got)\n%s", i, diff)
			}
		}
	})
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
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/namespaces/default/pods/p/log"
		s := testdaemon.NewStreams(t, 2)
		log := &followedLog{changed: make(chan struct{})}
		for _, server := range s.Servers {
			server.Handle("GET "+path, log)
		}
		log.write("before the tail")
		log.write("0")
		request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+path+"?follow=true&container=c", nil)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := s.Client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		lines := bufio.NewReader(resp.Body)
		read := func(want string) {
			t.Helper()
			if line, err := lines.ReadString('\n'); err != nil || line != want+"\n" {
				t.Fatalf("%q, %v, want %q; resumes: %v", line, err, want, s.Resumed())
			}
		}
		read("before the tail")
		read("0")
		for i := range 20 {
			if i%5 == 2 {
				for _, server := range s.Servers {
					server.CutConnections()
				}
			}
			log.write(strconv.Itoa(i + 1))
			read(strconv.Itoa(i + 1))
		}
		if got := s.Resumed(); len(got) < 4 { // more, if it was already at the second server when that was cut
			t.Errorf("resumes: %q, want 4", got)
		}
	})
}

// The next API server's kubelet has other lines: the container was restarted.
func TestALogThatCannotBeResumedReleasesItsConnections(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		t.Setenv("DISABLE_HTTP2", "1") // that connection stays open for its pings, and belongs to no attempt
		const path = "/api/v1/namespaces/default/pods/p/log"
		s := testdaemon.NewStreams(t, 2)
		before, after := &followedLog{changed: make(chan struct{})}, &followedLog{changed: make(chan struct{})}
		var asked atomic.Int32
		for _, server := range s.Servers {
			server.Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				if asked.Add(1) == 1 {
					before.ServeHTTP(w, r)
					return
				}
				after.ServeHTTP(w, r)
			}))
			server.HandleLogHead(path)
		}
		before.write("first")
		for range 10 {
			after.write("other")
		}
		request, _ := http.NewRequest("GET", s.URL+path+"?follow=true", nil)
		request.Header.Set("Authorization", "Bearer own") // so each attempt has a connection of its own
		resp, err := s.Client.Do(request)
		if err != nil {
			t.Fatal(err)
		}
		defer resp.Body.Close()
		if line, err := bufio.NewReader(resp.Body).ReadString('\n'); err != nil || line != "first\n" {
			t.Fatalf("%q, %v", line, err)
		}
		for _, server := range s.Servers {
			server.CutConnections()
		}
		if rest, err := io.ReadAll(resp.Body); err == nil || len(rest) > 0 {
			t.Errorf("%q, %v, want the log to break off", rest, err)
		}
		testdaemon.Eventually(t, "all connections are released", func() bool { return s.Held() == 0 })
	})
}

func TestAWatchWithoutAnAPIServerDoesNotHoldUpAStop(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		searching := noUpstream(s)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		lost := time.Now()
		for _, server := range s.Servers {
			server.Down()
		}
		<-searching
		s.Handler.Drain()
		s.Registry.End(t.Context(), flight.Match{}, flight.Stop)
		if event, err := fakeapi.ReadPodEvent(events); err != io.EOF {
			t.Errorf("%v, %v, want a clean end", event, err)
		}
		if took := time.Since(lost); took >= resume.ResumeWindow {
			t.Errorf("the watch has searched for an API server for all of %v", took)
		}
	})
}

// noUpstream returns a channel that receives when a request has found no API server.
func noUpstream(s *testdaemon.Streams) <-chan struct{} {
	searching := make(chan struct{}, 1)
	testdaemon.Owner(s.Cluster).OnNoUpstream = func() {
		select {
		case searching <- struct{}{}:
		default:
		}
	}
	return searching
}
