package resume_test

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
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const (
	podLog       = "/api/v1/namespaces/default/pods/p/log"
	expiredEvent = `{"type":"ERROR","object":{"kind":"Status","code":410}}` + "\n"
)

func TestAServerThatRefusesAnAddedParameterGetsTheClientsQuery(t *testing.T) {
	t.Parallel()
	const event, line = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"7"}}}` + "\n", "a line\n"
	for name, tc := range map[string]struct {
		uri, want string
		refusal   http.Handler
	}{
		"bookmarks, with an event": {testdaemon.AllPods + "?watch=1&resourceVersion=0", event, testdaemon.AnswerWith(http.StatusOK, `{"type":"ERROR","object":{"code":500}}`+"\n")},
		"bookmarks, with a status": {testdaemon.AllPods + "?watch=1&resourceVersion=5", event, testdaemon.AnswerWith(http.StatusUnprocessableEntity, "{}")},
		"time stamps":              {podLog + "?follow=true", line, testdaemon.AnswerWith(http.StatusBadRequest, "{}")},
		"stamps of another form":   {podLog + "?follow=true", line, testdaemon.AnswerWith(http.StatusOK, "2026-12-31T23:59:57.2Z "+line)},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			path, _, _ := strings.Cut(tc.uri, "?")
			s.Servers[0].Handle(path, tc.refusal)
			s.Servers[0].Handle(tc.uri, testdaemon.StaysOpen("application/json", tc.want))
			s.Servers[0].HandleLogHead(path)
			s.Read(s.Open(tc.uri), tc.want)
			heads := len(s.Servers[0].Requests(path + "?limitBytes=*"))
			if asked := len(s.Servers[0].Requests(path)) - heads; asked != 2 || len(s.Resumed()) > 0 {
				t.Errorf("%d requests, want 2; resumes: %q", asked, s.Resumed())
			}
		})
	}
}

func TestEveryServerIsAskedBeforeAWatchEndsAsExpired(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 4)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		for i, server := range s.Servers {
			if i != first {
				server.Handle(testdaemon.PodWatches, testdaemon.AnswerWith(http.StatusOK, expiredEvent))
			}
		}
		s.Servers[first].CutConnections()
		s.Replicas[first].Await(0)
		s.Next(events, s.History.Happen("ADDED", "b"))
	})
}

func TestEventsThatExpireTogetherOutliveTheirServer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/api/v1/events"
		deletion := func(name string) string {
			return `{"type":"DELETED","object":{"metadata":{"name":"` + name + `","resourceVersion":"8"}}}` + "\n"
		}
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(path+"?watch=1&resourceVersion=5*", testdaemon.StaysOpen("application/json", deletion("a")))
		s.Servers[0].Handle(path+"?watch=1&allowWatchBookmarks=true&resourceVersion=7", testdaemon.StaysOpen("application/json", deletion("a")+deletion("b")))
		events := s.Open(path + "?watch=1&resourceVersion=5")
		s.Read(events, deletion("a"))
		s.Servers[0].CutConnections()
		s.Read(events, deletion("b"))
	})
}

func TestAWatchOfAGroupThatIsNewerThanTheLastRefresh(t *testing.T) {
	t.Parallel()
	const path = "/apis/new.example.org/v1/things"
	for name, service := range map[string]string{"a custom resource goes on": "null", "an aggregated API does not": "{}"} {
		testnet.Run(t, name, func(t *testing.T) {
			s := testdaemon.NewStreams(t, 1)
			s.History.Serve(s.Servers[0], path)
			groups := apigroups.New()
			s.Cluster.Groups = groups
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

			events := json.NewDecoder(s.Open(path + "?watch=1&resourceVersion=100"))
			s.Next(events, s.History.Happen("ADDED", "a"))
			s.Servers[0].CutConnections()
			if service == "null" {
				s.Next(events, s.History.Happen("ADDED", "b"))
			} else if event, err := fakeapi.ReadPodEvent(events); err == nil || err == io.EOF {
				t.Errorf("%v, %v, want the watch to break off", event, err)
			}
		})
	}
}

func TestALogIsResumedWithinALine(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const begun = "2026-12-31T23:59:57.000000001Z copying... "
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(podLog, testdaemon.StaysOpen("text/plain", begun), testdaemon.StaysOpen("text/plain", begun+"done\n"))
		s.Servers[0].HandleLogHead(podLog)
		log := s.Open(podLog + "?follow=true")
		s.Read(log, "copying... ")
		s.Servers[0].CutConnections()
		s.Read(log, "done\n")
	})
}

func TestALogWhoseLinesDoNotComeAgainDoesNotEndCleanly(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(podLog,
			testdaemon.StaysOpen("text/plain", "2026-12-31T23:59:57.000000001Z before the rotation\n"),
			testdaemon.AnswerWith(http.StatusOK, "2026-12-31T23:59:57.500000000Z after it\n"))
		s.Servers[0].HandleLogHead(podLog)
		log := s.Open(podLog + "?follow=true")
		s.Read(log, "before the rotation\n")
		s.Servers[0].CutConnections()
		if rest, err := io.ReadAll(log); err == nil || len(rest) > 0 {
			t.Errorf("%q, %v, want the log to break off", rest, err)
		}
	})
}
