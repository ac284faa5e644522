package forward_test

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestTheNextAPIServerIsAskedWithTheSameAuditID(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		events := s.Watch("&resourceVersion=100&timeoutSeconds=600&labelSelector=a")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		s.Servers[first].Down()
		s.Next(events, s.History.Happen("ADDED", "b"))
		before, after := s.Servers[first].Requests(testdaemon.PodWatches), s.Servers[1-first].Requests(testdaemon.PodWatches)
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
	})
}

func TestOnlyACustomResourceIsListedAtTheOtherServers(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const path = "/apis/example.org/v1/things"
		s := testdaemon.NewStreams(t, 2)
		groups := apigroups.New()
		err := groups.Refresh(t.Context(), func(_ context.Context, path, _ string) ([]byte, int, error) {
			if !strings.HasSuffix(path, "/apiservices") {
				return nil, http.StatusNotFound, nil
			}
			return []byte(`{"kind":"APIServiceList","items":[{"spec":{"group":"example.org","version":"v1"}}]}`),
				http.StatusOK, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		var ready []upstream.Ready
		for _, server := range s.Servers {
			s.History.Serve(server, path)
			member, _ := s.Cluster.Pool.PickMember(server.Addr, balancer.Request{})
			ready = append(ready, upstream.Ready{Upstream: member.Value()})
			member.Report(balancer.Neutral)
			member.Done()
		}
		s.Cluster.Groups = groups
		testdaemon.Owner(s.Cluster).Ready = ready

		pods, things := s.Watch("&resourceVersion=100"), json.NewDecoder(s.Open(path+"?watch=1&resourceVersion=100"))
		event := s.History.Happen("ADDED", "a")
		s.Next(pods, event)
		s.Next(things, event)
		at, other := s.Servers[0], s.Servers[1]
		if len(at.Requests("GET "+path+"?watch=*")) == 0 {
			at, other = other, at
		}
		list, watch := other.Await("GET "+path+"?limit=1", 1)[0], at.Requests("GET " + path)[0]
		if got, want := list.Header.Get("Authorization"), watch.Header.Get("Authorization"); got != want || got == "" {
			t.Errorf("the list has the credential %q, want the watch's, %q", got, want)
		}
		for _, server := range []*fakeapi.Server{at, other} {
			if lists := server.Requests(testdaemon.PodLists); len(lists) > 0 {
				t.Errorf("pods are listed: %v", lists)
			}
		}
	})
}

func TestTheClientsOwnQueryIsSentOnceAndInSpiteOfRetryAfter(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		const refusal = `{"type":"ERROR","object":{"code":500}}` + "\n"
		s := testdaemon.NewStreams(t, 1)
		s.Cluster.Pool.Pause(s.Servers[0].Addr, time.Minute)
		s.Servers[0].Handle(testdaemon.PodWatches, testdaemon.AnswerWith(http.StatusOK, refusal),
			testdaemon.AnswerWith(http.StatusInternalServerError, "{}"))
		got, err := io.ReadAll(s.Open(testdaemon.AllPods + "?watch=1"))
		if asked := len(s.Servers[0].Requests(testdaemon.PodWatches)); string(got) != refusal || err != nil || asked != 2 {
			t.Errorf("%q, %v after %d requests, want the refusal after 2", got, err, asked)
		}
	})
}

func TestAWatchResumesForAnIdentityThatMayNotList(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 2)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		s.Servers[1-first].Handle(testdaemon.PodLists, testdaemon.AnswerWith(http.StatusForbidden, "{}"))
		s.Servers[first].Down()
		s.Servers[1-first].Await(testdaemon.PodLists, 1)
		s.Next(events, s.History.Happen("ADDED", "b"))
	})
}

// The first server at which the watch is resumed never responds.
func TestAResumeSkipsAServerThatHangs(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		s := testdaemon.NewStreams(t, 3)
		events := s.Watch("&resourceVersion=100")
		s.Next(events, s.History.Happen("ADDED", "a"))
		first := s.History.Serving()
		for i, server := range s.Servers {
			if i != first {
				server.Handle("GET "+testdaemon.AllPods, http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
					s.History.Serve(s.Servers[3-first-i], testdaemon.AllPods)
					<-r.Context().Done()
				}))
			}
		}
		s.Servers[first].Down()
		s.Next(events, s.History.Happen("ADDED", "b"))
	})
}
