package e2e

import (
	"context"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// collection is a resource whose watches are compared with etcd's history.
type collection struct {
	t       *testing.T
	path    string
	key     string         // in etcd
	last    map[string]any // the object that check creates, without its metadata
	begin   stored
	watches []*recordedWatch
}

// recordedWatch is a watch that is read until it ends or is closed.
type recordedWatch struct {
	name   string
	events chan watchEvent // closed at the end
	err    error           // after that
}

// newCollection notes the version after which changes are compared.
func newCollection(ctx context.Context, t *testing.T, path, key string, last map[string]any) *collection {
	t.Helper()
	c := &collection{t: t, path: path, key: key, last: last}
	check(t, cluster.Do(ctx, http.MethodGet, path, nil, &c.begin))
	return c
}

func (n tenant) configMaps(ctx context.Context, t *testing.T) *collection {
	t.Helper()
	return newCollection(ctx, t, n.path("configmaps"), "configmaps/"+n.namespace, map[string]any{})
}

// watchAllWays opens n watches, of each kind without a selector in turn. Nothing may have
// changed in the collection yet.
func (c *collection) watchAllWays(ctx context.Context, n int, through func(i int) *relay) {
	c.t.Helper()
	kinds := servedWatchKinds()
	for i := 0; len(c.watches) < n; i++ {
		if kind := kinds[i%len(kinds)]; !strings.Contains(kind.query, "Selector") {
			c.watch(ctx, through(len(c.watches)), kind.query, kind.accept)
		}
	}
}

// watch opens a watch. VERSION in its query is where the comparison begins.
func (c *collection) watch(ctx context.Context, r *relay, query, accept string) {
	c.t.Helper()
	url := r.URL + c.path + "?watch=true&" + strings.ReplaceAll(query, "VERSION", c.begin.Metadata.ResourceVersion)
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	check(c.t, err)
	request.Header.Set("Accept", accept)
	resp, err := r.do(request)
	check(c.t, err)
	c.t.Cleanup(func() { resp.Body.Close() })
	if resp.StatusCode != http.StatusOK {
		c.t.Fatalf("watch %s: HTTP %d %s", url, resp.StatusCode, readAllString(resp))
	}
	// There is room for more events than a test causes.
	w := &recordedWatch{name: url + " as " + accept, events: make(chan watchEvent, 1<<16)}
	c.watches = append(c.watches, w)
	go func() {
		defer close(w.events)
		_, w.err = readEvents(resp.Body, accept, func(e watchEvent) bool {
			w.events <- e
			return false
		})
	}()
}

// check creates a last object. Each watch must report that one, after all changes since
// the beginning and nothing else.
func (c *collection) check(ctx context.Context) {
	c.t.Helper()
	ctx, cancel := context.WithTimeout(ctx, within(15*time.Second))
	defer cancel()
	var last stored
	c.last["metadata"] = map[string]any{"generateName": "last-"}
	check(c.t, cluster.Do(ctx, http.MethodPost, c.path, c.last, &last))
	history, err := cluster.History(ctx, c.key, c.begin.version(), last.version())
	check(c.t, err)
	var want []watchEvent
	for _, change := range history {
		want = append(want, watchEvent(change))
	}
	equal := 0
	for _, w := range c.watches {
		got, err := w.until(ctx, last.version())
		if err != nil {
			c.t.Errorf("watch %s: %v after %d of %d events; the last ones: %v", w.name, err, len(got), len(want), got[max(0, len(got)-2):])
		} else if diff := cmp.Diff(want, got); diff != "" {
			c.t.Errorf("watch %s (-etcd +client)\n%s", w.name, diff)
		} else {
			equal++
		}
	}
	c.t.Logf("%s: %d of %d watches have etcd's %d events", c.key, equal, len(c.watches), len(want))
}

// until returns the events up to a version.
func (w *recordedWatch) until(ctx context.Context, version int) (events []watchEvent, err error) {
	for {
		select {
		case e, open := <-w.events:
			if !open {
				return events, w.err
			}
			if events = append(events, e); e.Version >= version {
				return events, nil
			}
		case <-ctx.Done():
			if len(w.events) == 0 {
				return events, ctx.Err()
			}
		}
	}
}
