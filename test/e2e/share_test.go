package e2e

import (
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"
)

// TestSharedWatches opens 100 identical watches in JSON and 100 in protobuf, all at once,
// and kills an API server that has some. Each gets every event once, and the API
// servers' audit logs show one watch for each kind.
func TestSharedWatches(t *testing.T) {
	restored(t)
	r := frontAll(t)
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	defer cancel()
	path := "/api/v1/namespaces/" + r.namespace() + "/configmaps"
	create := func(name string) watchEvent {
		var created struct {
			Metadata struct{ ResourceVersion string }
		}
		object := map[string]any{"metadata": map[string]any{"name": name, "labels": map[string]any{"shared": "yes"}}}
		check(t, cluster.Do(ctx, http.MethodPost, path, object, &created))
		version, err := strconv.Atoi(created.Metadata.ResourceVersion)
		check(t, err)
		return watchEvent{"ADDED", version}
	}
	audit, err := cluster.TailAudit()
	check(t, err)

	kinds := []string{"application/json", asProtobuf}
	watches := make([]*http.Response, 200)
	from := create("first").Version
	var opening sync.WaitGroup
	for i := range watches {
		url := fmt.Sprintf("%s%s?watch=true&labelSelector=shared&resourceVersion=%d&timeoutSeconds=%d", r.URL, path, from, 300+i)
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		check(t, err)
		request.Header.Set("Accept", kinds[i%2])
		opening.Go(func() {
			if watches[i], err = r.do(request); err != nil {
				t.Error(err)
			}
		})
	}
	if opening.Wait(); t.Failed() {
		return
	}

	open := make(map[string]string) // the logs of the open watches, by Audit-ID
	settle := func(when string) {
		want := create(when)
		for i, resp := range watches {
			got, err := readEvents(resp.Body, kinds[i%2], func(watchEvent) bool { return true })
			if err != nil || !slices.Equal(got, []watchEvent{want}) {
				t.Fatalf("watch %d, %s: %v, %v; want %v", i, when, got, err, want)
			}
		}
		begun := 0
		r.await("one watch for each kind", time.Minute, func(map[string]upstream) bool {
			events, err := audit.Next()
			check(t, err)
			for _, e := range events {
				if e.Stage == "ResponseStarted" && strings.HasPrefix(e.RequestURI, path) {
					open[e.AuditID] = e.File
					begun++
				} else {
					delete(open, e.AuditID)
				}
			}
			return len(open) == len(kinds)
		})
		t.Logf("%s the kill: %d watches of clients, %d at API servers, after %d requests", when, len(watches), len(open), begun)
	}
	settle("before")
	for _, server := range cluster.Servers {
		maps.DeleteFunc(open, func(_, file string) bool { return file == server.AuditLogFile() })
		if len(open) < len(kinds) {
			check(t, server.Kill())
			break
		}
	}
	settle("after")
}
