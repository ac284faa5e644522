package daemon_test

import (
	"encoding/json"
	"io"
	"os"
	"testing"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestWatchesMoveToWhatAReloadHasChanged: a watch goes on with another credential, and
// over other connections, without an event that is lost or doubled.
func TestWatchesMoveToWhatAReloadHasChanged(t *testing.T) {
	t.Parallel()
	kubeconfig := func(r *testdaemon.Shared, cfg *config.Configuration) {
		pointAt(&cfg.Clusters[0], r.Servers[0])
		load := cfg.Clusters[0].Connection.Load
		cfg.Clusters[0].Connection.Load = func() (*rest.Config, error) {
			c, err := load()
			c.BearerToken = testdaemon.OtherToken
			return c, err
		}
	}
	credential := func(r *testdaemon.Shared, cfg *config.Configuration) { cfg.Credentials[0].TokenFile = r.Path("other") }
	for name, tc := range map[string]struct {
		single bool
		change func(*testdaemon.Shared, *config.Configuration)
		token  string // with which the watch goes on
	}{
		"the kubeconfig of a single listener": {true, kubeconfig, testdaemon.OtherToken},
		"the kubeconfig of a shared listener": {false, kubeconfig, testdaemon.BrokerToken},
		"the credential":                      {false, credential, testdaemon.OtherToken},
		"both": {false, func(r *testdaemon.Shared, cfg *config.Configuration) {
			kubeconfig(r, cfg)
			credential(r, cfg)
		}, testdaemon.OtherToken},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
				if tc.single {
					cfg.Listeners[0] = singleListener("proxy")
				}
			})
			history := fakeapi.NewHistory(t)
			history.Serve(r.Servers[0], testdaemon.Pods)
			var as []string
			if !tc.single {
				as = []string{"Authorization", "Bearer " + testdaemon.AliceToken}
			}
			_, body := r.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100", as...)
			events := json.NewDecoder(body)
			wantEvent(t, events, history.Happen("ADDED", "a"))
			r.Reload(func(cfg *config.Configuration) { tc.change(r, cfg) })
			for _, kind := range []string{"MODIFIED", "DELETED"} {
				wantEvent(t, events, history.Happen(kind, "a"))
			}
			var tokens []string
			r.Await("the watch has moved", func() bool {
				tokens = nil
				for _, request := range r.Servers[0].Requests("GET " + testdaemon.Pods + "?watch=*") {
					tokens = append(tokens, request.Header.Get("Authorization"))
				}
				return len(tokens) == 2
			})
			if tokens[1] != "Bearer "+tc.token {
				t.Errorf("the watch went on with %q", tokens[1])
			}
			wantEvent(t, events, history.Happen("ADDED", "b"))
		})
	}
}

func wantEvent(t *testing.T, events *json.Decoder, want fakeapi.PodEvent) {
	t.Helper()
	if got, err := fakeapi.ReadPodEvent(events); err != nil || got != want {
		t.Fatalf("%+v, %v, want %+v", got, err, want)
	}
}

// TestWatchesStayAwayFromAnotherCluster: its resource versions say nothing about the
// watch's events. The kubeconfig may change at any time, as kubectl config use-context does.
func TestWatchesStayAwayFromAnotherCluster(t *testing.T) {
	t.Parallel()
	first := fakeapi.New(t, fakeapi.Options{UID: "first"})
	second := fakeapi.New(t, fakeapi.Options{UID: "second"})
	history := fakeapi.NewHistory(t)
	history.Serve(first, testdaemon.Pods)
	foreign := fakeapi.NewHistory(t).Serve(second, testdaemon.Pods)
	path := first.Kubeconfig("first-token")
	r := testdaemon.Start(t, []*fakeapi.Server{first}, func(cfg *config.Configuration) {
		cfg.Clusters[0].Connection = config.Connection{
			Load:  func() (*rest.Config, error) { return clientcmd.BuildConfigFromFlags("", path) },
			Files: func() []string { return []string{path} },
		}
	})
	_, body := r.Watch(t.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100")
	events := json.NewDecoder(body)
	wantEvent(t, events, history.Happen("ADDED", "a"))
	if err := os.Rename(second.Kubeconfig("second-token"), path); err != nil {
		t.Fatal(err)
	}
	r.Await("the other cluster is asked", func() bool {
		return r.Do("GET", "/version", "").Code == 200 && len(second.Requests("GET /version")) > 0
	})
	wantEvent(t, events, history.Happen("ADDED", "b")) // what is open stays open
	first.Down()
	if event, err := fakeapi.ReadPodEvent(events); err != io.EOF && err != io.ErrUnexpectedEOF {
		t.Errorf("%+v, %v, want an end", event, err)
	}
	if _, ever := foreign.Watchers(); ever != 0 {
		t.Errorf("the other cluster got %d watches", ever)
	}
}
