package proxy

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

const (
	podLog       = "/api/v1/namespaces/default/pods/p/log"
	expiredEvent = `{"type":"ERROR","object":{"kind":"Status","code":410}}` + "\n"
)

// open returns the body of a stream.
func (s *streams) open(uri string) io.Reader {
	s.t.Helper()
	request, err := http.NewRequestWithContext(s.t.Context(), http.MethodGet, s.url+uri, nil)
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
	return resp.Body
}

func (s *streams) read(r io.Reader, want string) {
	s.t.Helper()
	got := make([]byte, len(want))
	if n, err := io.ReadFull(r, got); string(got[:n]) != want {
		s.t.Fatalf("%q, %v, want %q", got[:n], err, want)
	}
}

// staysOpen answers with a body that does not end.
func staysOpen(contentType, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", contentType)
		_, _ = io.WriteString(w, body)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
}

func TestAServerThatRefusesAnAdditionGetsTheClientsQuery(t *testing.T) {
	const event, line = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"}}}` + "\n", "a line\n"
	for name, tc := range map[string]struct {
		uri, want string
		refusal   http.Handler
	}{
		"bookmarks, with an event": {podsPath + "?watch=1&resourceVersion=0", event, answerWith(http.StatusOK, `{"type":"ERROR","object":{"code":500}}`+"\n")},
		"bookmarks, with a status": {podsPath + "?watch=1&resourceVersion=5", event, answerWith(http.StatusUnprocessableEntity, "{}")},
		"time stamps":              {podLog + "?follow=true", line, answerWith(http.StatusBadRequest, "{}")},
		"stamps of another form":   {podLog + "?follow=true", line, answerWith(http.StatusOK, "2026-12-31T23:59:57.2Z "+line)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 1)
			path, _, _ := strings.Cut(tc.uri, "?")
			s.servers[0].Handle(path, tc.refusal)
			s.servers[0].Handle(tc.uri, staysOpen("application/json", tc.want))
			s.read(s.open(tc.uri), tc.want)
			if asked := len(s.servers[0].Requests(path)); asked != 2 || len(s.resumed()) > 0 {
				t.Errorf("%d requests, want 2; resumes: %q", asked, s.resumed())
			}
		})
	}
}

func TestEveryServerIsAskedBeforeAWatchEndsAsExpired(t *testing.T) {
	s := newStreams(t, 4)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	for i, server := range s.servers {
		if i != first {
			server.Handle(podWatches, answerWith(http.StatusOK, expiredEvent))
		}
	}
	s.servers[first].CutConnections()
	s.replicas[first].Await(0)
	s.next(events, s.history.Happen("ADDED", "b"))
}

func TestEventsThatExpireTogetherOutliveTheirServer(t *testing.T) {
	const path = "/api/v1/events"
	deletion := func(name string) string {
		return `{"type":"DELETED","object":{"metadata":{"name":"` + name + `","resourceVersion":"8"}}}` + "\n"
	}
	s := newStreams(t, 1)
	s.servers[0].Handle(path+"?watch=1&resourceVersion=5*", staysOpen("application/json", deletion("a")))
	s.servers[0].Handle(path+"?watch=1&allowWatchBookmarks=true&resourceVersion=7", staysOpen("application/json", deletion("a")+deletion("b")))
	events := s.open(path + "?watch=1&resourceVersion=5")
	s.read(events, deletion("a"))
	s.servers[0].CutConnections()
	s.read(events, deletion("b"))
}

func TestAWatchOfAGroupThatIsNewerThanTheLastRefresh(t *testing.T) {
	const path = "/apis/new.example.org/v1/things"
	for name, service := range map[string]string{"a custom resource goes on": "null", "an aggregated API does not": "{}"} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 1)
			s.history.Serve(s.servers[0], path)
			groups := apigroups.New()
			s.cluster.Groups = groups
			var refreshes atomic.Int32
			get := func(_ context.Context, path, _ string) ([]byte, int, error) {
				switch {
				case !strings.HasSuffix(path, "/apiservices"):
					return nil, http.StatusNotFound, nil
				case refreshes.Add(1) == 1:
					return []byte(`{"kind":"APIServiceList"}`), http.StatusOK, nil
				}
				return []byte(`{"kind":"APIServiceList","items":[{"spec":{"group":"new.example.org","version":"v1","service":` + service + `}}]}`), http.StatusOK, nil
			}
			var running sync.WaitGroup
			t.Cleanup(running.Wait)
			refreshed := groups.RefreshSoon()
			running.Go(func() { _ = groups.Run(t.Context(), get, 0, nil) })
			<-refreshed

			events := json.NewDecoder(s.open(path + "?watch=1&resourceVersion=100"))
			s.next(events, s.history.Happen("ADDED", "a"))
			s.servers[0].CutConnections()
			if service == "null" {
				s.next(events, s.history.Happen("ADDED", "b"))
			} else if event, err := fakeapi.ReadPodEvent(events); err == nil || err == io.EOF {
				t.Errorf("%v, %v, want the watch to break off", event, err)
			}
		})
	}
}

func TestALogGoesOnWithinALine(t *testing.T) {
	const begun = "2026-12-31T23:59:57.000000001Z copying... "
	s := newStreams(t, 1)
	s.servers[0].Handle(podLog, staysOpen("text/plain", begun), staysOpen("text/plain", begun+"done\n"))
	log := s.open(podLog + "?follow=true")
	s.read(log, "copying... ")
	s.servers[0].CutConnections()
	s.read(log, "done\n")
}

func TestALogWhoseLinesDoNotComeAgainDoesNotEndCleanly(t *testing.T) {
	s := newStreams(t, 1)
	s.servers[0].Handle(podLog,
		staysOpen("text/plain", "2026-12-31T23:59:57.000000001Z before the rotation\n"),
		answerWith(http.StatusOK, "2026-12-31T23:59:57.500000000Z after it\n"))
	log := s.open(podLog + "?follow=true")
	s.read(log, "before the rotation\n")
	s.servers[0].CutConnections()
	if rest, err := io.ReadAll(log); err == nil || len(rest) > 0 {
		t.Errorf("%q, %v, want the log to break off", rest, err)
	}
}
