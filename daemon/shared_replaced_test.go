package daemon_test

import (
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestSharedReloadSaysWhatChanged(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	name := r.Base().Clusters[0].Name
	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		cfg.Clusters[0].Balancer.Breaker.OpenFor += time.Second
		cfg.Log.AccessLog = !cfg.Log.AccessLog
		return cfg, nil
	})
	changed, err := r.Daemon.Reload(t.Context())
	if d := cmp.Diff([]string{"cluster " + name + " changed (settings: balancer)", "log changed"}, changed); err != nil || d != "" {
		t.Errorf("Reload() error %v, changes (-want +got):\n%s", err, d)
	}
}

func TestSharedReloadNamesServersAndWhatWaitsForARestart(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	name, state := r.Base().Clusters[0].Name, r.Path("another-state")
	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		cfg.Clusters[0].Servers = append(cfg.Clusters[0].Servers, "https://192.0.2.1:6443", "https://192.0.2.2:6443")
		cfg.Admin.Hosts, cfg.StateFile = []string{"kuberelay.example"}, state
		return cfg, nil
	})
	const waiting = "waiting for a restart: admin.hosts, stateFile"
	for _, want := range [][]string{
		{"cluster " + name + " changed (servers added: https://192.0.2.1:6443, https://192.0.2.2:6443)", waiting},
		{waiting}, // it still does after another reload
	} {
		changed, err := r.Daemon.Reload(t.Context())
		if d := cmp.Diff(want, changed); err != nil || d != "" {
			t.Errorf("Reload() error %v, changes (-want +got):\n%s", err, d)
		}
	}
	if got := r.Daemon.Status().Config.NeedRestart; !slices.Equal(got, []string{"admin.hosts", "stateFile"}) {
		t.Errorf("the status says that %q wait for a restart", got)
	}
}

// TestSharedReplacedClusterEndsItsWatchesForTheReload: the next one may be another
// cluster. They do not end for an operator's drain, which nobody has asked for.
func TestSharedReplacedClusterEndsItsWatchesForTheReload(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 2)
	for _, s := range r.Servers {
		s.Watch(testdaemon.Pods, fakeapi.Text(200, "fine"))
	}
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	alice := r.Open(testdaemon.AliceToken)
	r.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], r.Other) })
	alice.Watch.WantEnd()
	alice.Tunnel.Echoes() // what has no end of its own gets the grace time
	r.AwaitCut("reload", map[string]int{"alice": 1})
	r.AwaitCut("drain", map[string]int{})
}
