package enforce_test

import (
	"errors"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestOperatorsLearnWhatTheirDecisionsChange and what they do not.
func TestOperatorsLearnWhatTheirDecisionsChange(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 2, func(r *testdaemon.Shared, cfg *config.Configuration) { cfg.Admin.ControlSocket = r.Path("control") })
	r.AwaitState(0, "READY")
	r.AwaitState(1, "READY")
	control := admin.NewClient(r.Path("control"))
	defer control.Close()
	for _, step := range []struct {
		name   string
		server int
		on     bool
		want   admin.DrainEffect
	}{
		{"the first of two", 0, true, admin.DrainEffect{}},
		{"the other one as well", 1, true, admin.DrainEffect{StillUsed: true}},
		{"back", 1, false, admin.DrainEffect{}},
		{"back once more", 1, false, admin.DrainEffect{Unchanged: true}},
	} {
		change := control.Undrain
		if step.on {
			change = control.Drain
		}
		if got, err := change(t.Context(), "test", r.Servers[step.server].Addr); err != nil || got != step.want {
			t.Errorf("%s: %+v, %v, want %+v", step.name, got, err, step.want)
		}
	}
	r.Revoke("alice")
	for _, want := range []bool{true, false} {
		if lifted, err := control.Lift(t.Context(), "alice"); err != nil || lifted.Unchanged == want {
			t.Errorf("lifted %+v, %v, want a change: %t", lifted, err, want)
		}
	}
}

func TestADrainWarnsIfTheOtherServerIsNoBetter(t *testing.T) {
	t.Parallel()
	for name, impair := range map[string]func(r *testdaemon.Relay, server int){
		"open breaker": func(r *testdaemon.Relay, server int) {
			r.Servers[server].Handle("GET "+testdaemon.Pods, fakeapi.Text(503, "overloaded"))
			r.Servers[1-server].Handle("GET "+testdaemon.Pods, fakeapi.Text(200, "fine"))
			r.Await("its breaker is open", func() bool {
				r.Do("GET", testdaemon.Pods, "")
				return r.State(server).Breaker == "open"
			})
		},
		"degraded": func(r *testdaemon.Relay, server int) {
			r.Servers[server].FailReadyz("etcd")
			r.AwaitState(server, "DEGRADED")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			socket := filepath.Join(t.TempDir(), "c")
			r := testdaemon.Start(t, testdaemon.Servers(t, 2), func(cfg *config.Configuration) {
				cfg.Admin.ControlSocket, cfg.Clusters[0].Balancer.Breaker.OpenFor = socket, time.Minute
			})
			failing := r.Bound()
			impair(r, failing)
			control := admin.NewClient(socket)
			defer control.Close()
			if got, err := control.Drain(t.Context(), "test", r.Servers[1-failing].Addr); err != nil || !got.StillUsed {
				t.Errorf("%+v, %v: want to be told that the drained server is still used", got, err)
			}
		})
	}
}

func TestADrainNamesWhatThereIsInPlaceOfAnUnknownName(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	for cluster, want := range map[string][]string{"prod": {"test", "other"}, "test": {r.Servers[0].Addr}} {
		missing, _ := errors.AsType[*admin.NotFoundError](r.Daemon.Drain(cluster, "192.0.2.1:6443", true))
		if missing == nil || !slices.Equal(missing.Have, want) {
			t.Errorf("%s: %+v, want %q", cluster, missing, want)
		}
	}
}

func TestADrainOutlastsItsCluster(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	without := func(cfg *config.Configuration) {
		cfg.Clusters, cfg.Clients[0].Grants = cfg.Clusters[:1], cfg.Clients[0].Grants[:1]
	}
	drainedOnReturn := func() bool {
		r.Reload(func(*config.Configuration) {})
		return r.Daemon.Status().Clusters[1].Upstreams[0].Draining
	}
	if err := r.Daemon.Drain("other", r.Other.Addr, true); err != nil {
		t.Fatal(err)
	}
	if r.Reload(without); !drainedOnReturn() {
		t.Error("the drain has ended while the cluster was not configured")
	}
	r.Reload(without)
	if err := r.Daemon.Drain("other", r.Other.Addr, false); err != nil || drainedOnReturn() {
		t.Errorf("the drain cannot be ended while the cluster is not configured: %v", err)
	}
}
