package forward_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

func TestSharedAClientOfASharedWatchIsRevokedAndRecordedAlone(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
			cfg.Clusters[0].Streams.Share = stream.ShareOn
			testdaemon.ClientOf(cfg, "dave").Grants[0].Credential = "carol"
		})
		a := testdaemon.NewAudience(r.Relay)
		a.Join("Authorization", "Bearer "+testdaemon.CarolToken)
		a.Join("Authorization", "Bearer "+testdaemon.DaveToken) // starts the shared watch
		a.Want(1, 2)
		r.Revoke("dave")
		if got, err := fakeapi.ReadPodEvent(a.Watches[1]); got.Type != "ERROR" {
			t.Errorf("%v, %v; want an ERROR event", got, err)
		}
		if got, err := fakeapi.ReadPodEvent(a.Watches[1]); err != io.EOF {
			t.Errorf("%v, %v; want a clean end", got, err)
		}
		a.Watches = a.Watches[:1]
		a.Want(1, 1)
		event := r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool { return e.User.Username == "dave" })
		shared := event.Annotations["kuberelay/shared-watch"]
		if shared == event.AuditID || !slices.ContainsFunc(r.Servers[0].Requests("GET "+testdaemon.Pods),
			func(q fakeapi.Request) bool { return q.Header.Get("Audit-Id") == shared }) {
			t.Errorf("the audit event names %q, which is not the shared watch", shared)
		}
		r.Await("a line in the access log",
			func() bool { return r.Logs.FilterField(zap.String("shared-watch", shared)).Len() == 1 })
	})
}

func TestIdenticalWatchesGetAllEventsThatExpireTogether(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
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
	})
}
