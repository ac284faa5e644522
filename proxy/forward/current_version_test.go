package forward

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/proxy/target"
)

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
		x := &exchange{Request: &Request{HTTP: r, EscapedPath: r.URL.EscapedPath(),
			Target: target.Target{Version: "v1", Resource: "pods"}}}
		if strings.HasPrefix(uri, "/apis/g") {
			x.Target.Group = "g"
		}
		if path, selector := x.collectionOf(); path+" "+selector != want {
			t.Errorf("%s: %q and %q, want %q", uri, path, selector, want)
		}
	}
}

func TestWatchesThatResumeTogetherShareOneList(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			versions currentVersions
			asked    atomic.Uint64
		)
		get := func(lost time.Time) uint64 {
			version, _ := versions.get(t.Context(), versionKey{}, "alice", lost, func() (uint64, error) {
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
		<-time.After(2 * VersionAge)
		if got := get(lost); got != 3 {
			t.Errorf("a late attempt is judged by list %d, want 3", got)
		}
	})
}

func TestOneClientsQueuedListDoesNotBlockOtherClientsWatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var versions currentVersions
		var lists atomic.Uint64
		var all sync.WaitGroup
		lost := time.Now()
		resume := func(client string, listTakes, want time.Duration) {
			for range 10 {
				all.Go(func() {
					versions.get(t.Context(), versionKey{}, client, lost, func() (uint64, error) {
						<-time.After(listTakes)
						return lists.Add(1), nil
					})
					if took := time.Since(lost); took != want {
						t.Errorf("%s waited %v, want %v", client, took, want)
					}
				})
			}
			synctest.Wait()
		}
		resume("batch", ResumeTimeout, ResumeTimeout)
		resume("alice", 0, VersionAge)
		all.Wait()
		if n := lists.Load(); n != 2 {
			t.Errorf("%d lists, want one for each client", n)
		}
	})
}
