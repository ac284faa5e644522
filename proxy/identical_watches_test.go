package proxy_test

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// audience is identical watches through a relay whose API servers have one history.
type audience struct {
	*testdaemon.Relay
	history  *fakeapi.History
	replicas []*fakeapi.Replica
	watches  []*json.Decoder
}

func newAudience(r *testdaemon.Relay) *audience {
	a := &audience{Relay: r, history: fakeapi.NewHistory(r.T)}
	for _, s := range r.Servers {
		a.replicas = append(a.replicas, a.history.Serve(s, testdaemon.Pods))
	}
	return a
}

func (a *audience) join(headers ...string) *http.Response {
	resp, body := a.Watch(a.T.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100", headers...)
	a.watches = append(a.watches, json.NewDecoder(body))
	return resp
}

// want waits until the API servers have so many watches, and so many clients share one.
// Then it wants an event to reach everyone.
func (a *audience) want(upstream, sharing int) {
	a.T.Helper()
	a.Await(fmt.Sprintf("%d watches, and %d clients of shared ones", upstream, sharing), func() bool {
		open := 0
		for _, p := range a.replicas {
			now, _ := p.Watchers()
			open += now
		}
		return open == upstream && a.Metric(`kuberelay_shared_watch_clients{cluster="test"}`) == sharing
	})
	a.wantEvent(a.history.Happen("ADDED", "a"))
}

func (a *audience) wantEvent(want fakeapi.PodEvent) {
	a.T.Helper()
	for i, events := range a.watches {
		if got, err := fakeapi.ReadPodEvent(events); err != nil || got != want {
			a.T.Fatalf("watch %d: version %d, %v; want %d", i, got.Version, err, want.Version)
		}
	}
}

func TestIdenticalWatchesShareOneAlsoAfterItsServersDeath(t *testing.T) {
	t.Parallel()
	a := newAudience(testdaemon.Start(t, testdaemon.Servers(t, 3), func(cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Policy = balancer.PolicyRoundRobin
	}))
	echoed := 0 // fake API servers do not send the Audit-Id back
	for i := range 50 {
		id := strconv.Itoa(i)
		if got := a.join("Audit-Id", id, "User-Agent", id).Header.Get("Audit-Id"); got == id {
			echoed++
		} else if got != "" {
			t.Errorf("watch %s has the Audit-Id %q", id, got)
		}
	}
	if echoed == 0 {
		t.Error("no watch has an Audit-Id")
	}
	a.want(1, 50)
	a.Servers[a.history.Serving()].Down()
	a.wantEvent(a.history.Happen("ADDED", "meanwhile"))
	a.want(1, 50)
	a.AwaitMetric("kuberelay_shared_watches", "1")
}

func TestAWatchThatFallsOutGoesOnWithOneOfItsOwn(t *testing.T) {
	t.Parallel()
	a := newAudience(testdaemon.Start(t, testdaemon.Servers(t, 1)))
	a.join()
	a.join()
	a.want(1, 2)
	a.wantEvent(a.history.Happen("ADDED", strings.Repeat("long", 1<<20)))
	a.want(2, 0)
	a.AwaitMetric(`kuberelay_stream_resumes_total{cluster="test",reason="shared",result="resumed"}`, "2")
}

func TestAWatchThatFallsOutWithoutItsRightEndsCleanly(t *testing.T) {
	t.Parallel()
	a := newAudience(testdaemon.Start(t, testdaemon.Servers(t, 1)))
	a.join()
	a.join()
	a.want(1, 2)
	a.Handle("GET "+testdaemon.Pods, fakeapi.Text(http.StatusForbidden, "no"))
	a.history.Happen("UNKNOWN", "a")
	for _, events := range a.watches {
		if got, err := fakeapi.ReadPodEvent(events); err != io.EOF {
			t.Errorf("%v, %v; want a clean end", got, err)
		}
	}
}

func TestSharedWatchesOfDifferentIdentitiesStayApart(t *testing.T) {
	t.Parallel()
	for share, want := range map[stream.Sharing][2]int{stream.ShareOn: {4, 8}, stream.ShareAuto: {8, 0}} {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Clusters[0].Streams.Share = share })
		a := newAudience(r.Relay)
		// The first two differ in whom they impersonate, the others in their certificates.
		for _, token := range slices.Repeat([]string{testdaemon.AliceToken, testdaemon.BobToken, testdaemon.CarolToken, testdaemon.DaveToken}, 2) {
			a.join("Authorization", "Bearer "+token)
		}
		a.want(want[0], want[1])
	}
}

func TestSharedAClientOfASharedWatchIsRevokedAndRecordedAlone(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[0].Streams.Share = stream.ShareOn
		testdaemon.ClientOf(cfg, "dave").Grants[0].Credential = "carol"
	})
	a := newAudience(r.Relay)
	a.join("Authorization", "Bearer "+testdaemon.CarolToken)
	a.join("Authorization", "Bearer "+testdaemon.DaveToken) // starts the shared watch
	a.want(1, 2)
	r.Revoke("dave")
	if got, err := fakeapi.ReadPodEvent(a.watches[1]); err != io.EOF {
		t.Errorf("%v, %v; want a clean end", got, err)
	}
	a.watches = a.watches[:1]
	a.want(1, 1)
	event := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "dave" })
	shared := event.Annotations["kuberelay/shared-watch"]
	if shared == event.AuditID || !slices.ContainsFunc(r.Servers[0].Requests("GET "+testdaemon.Pods), func(q fakeapi.Request) bool { return q.Header.Get("Audit-Id") == shared }) {
		t.Errorf("the audit event names %q, which is not the shared watch", shared)
	}
	r.Await("a line in the access log", func() bool { return r.Logs.FilterField(zap.String("shared-watch", shared)).Len() == 1 })
}

func TestIdenticalWatchesGetAllEventsThatExpireTogether(t *testing.T) {
	t.Parallel()
	const (
		path     = "/api/v1/events"
		deletion = `{"type":"DELETED","object":{"metadata":{"resourceVersion":"101"}}}` + "\n"
		later    = `{"type":"ADDED","object":{"metadata":{"resourceVersion":"102"}}}` + "\n"
	)
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	r.Handle("GET "+path, http.HandlerFunc(func(w http.ResponseWriter, q *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		if q.FormValue("resourceVersion") == "100" {
			fmt.Fprint(w, deletion, deletion)
		}
		fmt.Fprint(w, later)
		_ = http.NewResponseController(w).Flush()
		<-q.Context().Done()
	}))
	for i := range 2 {
		_, body := r.Watch(t.Context(), path+"?watch=1&resourceVersion=100")
		for _, want := range []string{deletion, deletion, later} {
			if got, err := body.ReadString('\n'); got != want {
				t.Fatalf("watch %d: %q, %v; want %q", i, got, err, want)
			}
		}
	}
}
