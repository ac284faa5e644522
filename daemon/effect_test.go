package daemon_test

import (
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/relay"
)

// TestOperatorsLearnWhoseRightsChange by a reload, and before it.
func TestOperatorsLearnWhoseRightsChange(t *testing.T) {
	t.Parallel()
	r := relay.StartShared(t, 1, func(r *relay.Shared, cfg *config.Configuration) { cfg.Admin.ControlSocket = r.Path("control") })
	control := admin.NewClient(r.Path("control"))
	defer control.Close()
	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		relay.ClientOf(cfg, "alice").Grants[0].Policy = "read-only"
		return cfg, nil
	})
	const less = "alice: may no longer do anything with all resources at cluster test (rules[0] of policy all)"
	if changed, err := control.Reload(t.Context(), false); err != nil || !slices.Contains(changed, less) {
		t.Errorf("a reload says %q, %v", changed, err)
	}
	const file = `{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: test, kubeconfig: {path: /k}}], credentials: [{name: broker, tokenFile: /t}],
policies: [{name: read-only, rules: [{verbs: [get], nonResourceURLs: [/version]}]}],
clients: [{name: zoe, match: [{uid: 1}], grants: [{cluster: test, credential: broker, policy: read-only, impersonate: {user: zoe}}]}],
listeners: [{name: l, address: "unix:///s", mode: shared, cluster: test, identify: [uid]}]}`
	changes, err := control.Compare(t.Context(), []byte(file))
	if err != nil || !slices.Contains(changes, "zoe: may now use cluster test (policy read-only)") || !slices.Contains(changes, "alice, bob, carol, dave, local: may no longer use cluster test") {
		t.Errorf("a comparison says %q, %v", changes, err)
	}
	if _, err := control.Compare(t.Context(), []byte("kind: none")); err == nil {
		t.Error("a file that is not valid was compared")
	}
}

// TestOperatorsLearnWhatTheirDecisionsChange and what they do not.
func TestOperatorsLearnWhatTheirDecisionsChange(t *testing.T) {
	t.Parallel()
	r := relay.StartShared(t, 2, func(r *relay.Shared, cfg *config.Configuration) { cfg.Admin.ControlSocket = r.Path("control") })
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
		if lifted, err := control.Unrevoke(t.Context(), "alice"); err != nil || lifted != want {
			t.Errorf("lifted %t, %v, want %t", lifted, err, want)
		}
	}
}

func TestADrainWarnsIfTheOtherServerIsNoBetter(t *testing.T) {
	t.Parallel()
	for name, impair := range map[string]func(r *relay.Relay, server int){
		"open breaker": func(r *relay.Relay, server int) {
			r.Servers[server].Handle("GET "+relay.Pods, fakeapi.Text(503, "overloaded"))
			r.Await("its breaker is open", func() bool {
				r.Do("GET", relay.Pods, "")
				return r.State(server).Breaker == "open"
			})
		},
		"degraded": func(r *relay.Relay, server int) {
			r.Servers[server].FailReadyz("etcd")
			r.AwaitState(server, "DEGRADED")
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			socket := filepath.Join(t.TempDir(), "c")
			r := relay.Start(t, relay.Servers(t, 2), func(cfg *config.Configuration) {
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
