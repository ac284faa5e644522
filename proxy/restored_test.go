package proxy

import (
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/proxy/target"
)

const podLists = "GET " + podsPath + "?limit=1*"

func answerWith(code int, body string) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(code)
		_, _ = io.WriteString(w, body)
	})
}

func TestAWatchThatIsAheadOfItsClusterEndsWithExpired(t *testing.T) {
	restored := answerWith(http.StatusOK, `{"metadata":{"resourceVersion":"100"}}`)
	for name, lists := range map[string][]http.Handler{
		"at once":                        {restored},
		"after a list that has failed":   {answerWith(http.StatusServiceUnavailable, "{}"), restored},
		"with a right for its selection": {answerWith(http.StatusForbidden, "{}"), restored},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStreams(t, 2)
			events := s.watch("&resourceVersion=100&fieldSelector=metadata.name%3Da")
			s.next(events, s.history.Happen("ADDED", "a"))
			first := s.history.Serving()
			s.servers[1-first].Handle(podLists, lists...)
			s.servers[first].Down()
			var event struct {
				Type   string
				Object struct{ Code int }
			}
			if err := events.Decode(&event); err != nil || event.Type != "ERROR" || event.Object.Code != http.StatusGone {
				t.Fatalf("%+v, %v, want an ERROR with 410", event, err)
			}
			if _, err := fakeapi.ReadPodEvent(events); err != io.EOF {
				t.Errorf("%v, want a clean end", err)
			}
			if got := s.resumed(); len(got) != 1 || got[0] != "lost impossible" {
				t.Errorf("resumes: %q", got)
			}
		})
	}
}

func TestAWatchGoesOnForAnIdentityThatMayNotList(t *testing.T) {
	s := newStreams(t, 2)
	events := s.watch("&resourceVersion=100")
	s.next(events, s.history.Happen("ADDED", "a"))
	first := s.history.Serving()
	s.servers[1-first].Handle(podLists, answerWith(http.StatusForbidden, "{}"))
	s.servers[first].Down()
	s.servers[1-first].Await(podLists, 1)
	s.next(events, s.history.Happen("ADDED", "b"))
}

func TestTheCollectionOfAWatch(t *testing.T) {
	for uri, want := range map[string]string{
		"/api/v1/pods?watch=1&fieldSelector=a%3Db":  "/api/v1/pods a=b",
		"/api/v1/namespaces/watch/pods?watch=1":     "/api/v1/namespaces/watch/pods ",
		"/api/v1/watch/namespaces/n/pods/":          "/api/v1/namespaces/n/pods ",
		"/apis/g/v1/watch/namespaces/n/pods/a%3Ab":  "/apis/g/v1/namespaces/n/pods metadata.name=a:b",
		"/apis/g/v1/watch/namespaces/n/pods/pods":   "/apis/g/v1/namespaces/n/pods metadata.name=pods",
		"/api/v1/watch/namespaces/pods/pods":        "/api/v1/namespaces/pods/pods ",
		"/api/v1/namespaces/v1/watch/x?watch=false": "/api/v1/namespaces/v1/watch/x ",
	} {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, uri, nil)
		x := &exchange{ask: ask{r: r, escaped: r.URL.EscapedPath(), target: target.Target{Version: "v1", Resource: "pods"}}}
		if strings.HasPrefix(uri, "/apis/g") {
			x.target.Group = "g"
		}
		if path, selector := collectionOf(x); path+" "+selector != want {
			t.Errorf("%s: %q and %q, want %q", uri, path, selector, want)
		}
	}
}

func TestWatchesThatGoOnTogetherShareOneList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			versions currentVersions
			asked    atomic.Uint64
		)
		get := func(lost time.Time) uint64 {
			version, _ := versions.get(t.Context(), versionKey{}, lost, func() (uint64, error) {
				<-time.After(10 * time.Millisecond)
				return asked.Add(1), nil
			})
			return version
		}
		lost := time.Now()
		var all sync.WaitGroup
		for range 100 {
			all.Go(func() { get(lost) })
		}
		all.Wait()
		if got := get(lost); got != 1 {
			t.Errorf("%d lists for one loss, want 1", got)
		}
		if got := get(time.Now()); got != 2 {
			t.Errorf("a later loss is judged by list %d, want 2", got)
		}
		<-time.After(2 * versionAge)
		if got := get(lost); got != 3 {
			t.Errorf("a late attempt is judged by list %d, want 3", got)
		}
	})
}
