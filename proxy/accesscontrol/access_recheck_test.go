package accesscontrol_test

import (
	"encoding/json"
	"net/http"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestSharedPersonsWatchMoves with another credential, as the same user; with fewer groups it
// ends.
func TestSharedPersonsWatchMoves(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clients = append(cfg.Clients, config.Client{
			Name: "dev", People: &identify.People{}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "dev"}}},
			Grants: []config.Grant{{Cluster: "test", Credential: "broker", Policy: "all", Impersonate: auth.Impersonation{
				User: "{person}", GroupsFrom: &auth.GroupsFrom{Allow: []string{"dev"}},
			}}},
		})
	})
	history := fakeapi.NewHistory(t)
	history.Serve(r.Servers[0], testdaemon.Pods)
	_, watch := r.WatchWith(r.Certificate("ann", "dev"))
	events := json.NewDecoder(watch.Body)
	next := func(kind string) {
		t.Helper()
		want := history.Happen(kind, "a")
		if got, err := fakeapi.ReadPodEvent(events); err != nil || got != want {
			t.Fatalf("%+v, %v, want %+v", got, err, want)
		}
	}
	next("ADDED")
	r.Reload(func(cfg *config.Configuration) { cfg.Credentials[0].TokenFile = r.Path("other") })
	next("MODIFIED")
	r.Await("the watch has moved", func() bool { return r.Received("GET "+testdaemon.Pods+"?watch=*") == 2 })
	next("DELETED")
	for i, request := range r.Servers[0].Requests("GET " + testdaemon.Pods) {
		if user := request.Header.Get("Impersonate-User"); user != "ann" {
			t.Errorf("watch %d is %q's", i+1, user)
		}
	}
	r.Reload(func(cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "dev").Grants[0].Impersonate.GroupsFrom.Allow = []string{"ops"}
	})
	if event, err := fakeapi.ReadPodEvent(events); event.Type != "ERROR" {
		t.Errorf("%+v, %v, although she has lost a group", event, err)
	}
}

// TestASingleListenersWatchMoves to the connections of another kubeconfig, unless the filter
// refuses it now.
func TestASingleListenersWatchMoves(t *testing.T) {
	t.Parallel()
	for name, reject := range map[string]bool{"goes on": false, "is refused": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				cfg.Listeners[0] = config.DefaultListener("proxy", "127.0.0.1:0", "test")
			})
			history := fakeapi.NewHistory(t)
			history.Serve(r.Servers[0], testdaemon.Pods)
			resp, body := r.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100")
			if resp.StatusCode != http.StatusOK {
				t.Fatalf("status %d", resp.StatusCode)
			}
			events, first := json.NewDecoder(body), history.Happen("ADDED", "a")
			if got, err := fakeapi.ReadPodEvent(events); err != nil || got != first {
				t.Fatalf("%+v, %v", got, err)
			}
			r.Reload(func(cfg *config.Configuration) {
				if reject {
					cfg.Listeners[0].Filter.RejectPaths = []string{"^/api/.*/pods"}
				}
				s := r.Servers[0]
				cfg.Clusters[0].Kubeconfig.Path = "/another"
				cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) {
					return &rest.Config{Host: s.URL, BearerToken: testdaemon.OtherToken, CAData: s.CAPEM}, nil
				}
			})
			if reject {
				if got, err := fakeapi.ReadPodEvent(events); err == nil {
					t.Errorf("%+v, want an end", got)
				}
				return
			}
			r.Await("the watch has moved", func() bool { return r.Received("GET "+testdaemon.Pods+"?watch=*") == 2 })
			second := history.Happen("MODIFIED", "a")
			if got, err := fakeapi.ReadPodEvent(events); err != nil || got != second {
				t.Errorf("%+v, %v, want %+v", got, err, second)
			}
		})
	}
}
