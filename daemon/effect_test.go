package daemon_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestOperatorsLearnWhoseRightsChange by a reload, and before it.
func TestOperatorsLearnWhoseRightsChange(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) { cfg.Admin.ControlSocket = r.Path("control") })
	control := admin.NewClient(r.Path("control"))
	defer control.Close()
	r.Loads(func() (*config.Configuration, error) {
		cfg := r.Base()
		testdaemon.ClientOf(cfg, "alice").Grants[0].Policy = "read-only"
		return cfg, nil
	})
	const less = "alice: may no longer do anything with all resources at cluster test (rules[0] of policy all)"
	if done, err := control.Reload(t.Context(), false); err != nil || !slices.Contains(done.Changed, less) {
		t.Errorf("a reload says %q, %v", done.Changed, err)
	}
	const file = `{apiVersion: kuberelay/v1alpha1, kind: Configuration, clusters: [{name: test, kubeconfig: {path: /k}}], credentials: [{name: broker, tokenFile: /t}],
policies: [{name: read-only, rules: [{verbs: [get], nonResourceURLs: [/version]}]}],
clients: [{name: zoe, match: [{uid: 1}], grants: [{cluster: test, credential: broker, policy: read-only, impersonate: {user: zoe}}]}],
listeners: [{name: l, address: "unix:///s", mode: shared, cluster: test, identify: [uid]}]}`
	preview, err := control.Compare(t.Context(), []byte(file))
	changes := preview.Permissions
	if err != nil || !slices.Contains(changes, "zoe: may now use cluster test (policy read-only)") || !slices.Contains(changes, "alice, bob, carol, dave, local: may no longer use cluster test") {
		t.Errorf("a comparison says %q, %v", changes, err)
	}
	if _, err := control.Compare(t.Context(), []byte("kind: none")); err == nil {
		t.Error("a file that is not valid was compared")
	}
}

// Users of the control socket must not read what only the daemon's user can.
func TestADryRunDoesNotQuoteTheHostFile(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) { cfg.Admin.ControlSocket = r.Path("control") })
	control := admin.NewClient(r.Path("control"))
	defer control.Close()
	const content = "an-opaque-value"
	path := r.Path("private")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	file := fmt.Appendf(nil, "apiVersion: kuberelay/v1alpha1\nkind: Configuration\nhostFile: %s\n", path)
	_, err := control.Compare(t.Context(), file)
	if err == nil || !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), content) {
		t.Errorf("error %v, want the file's path without its content", err)
	}
	if _, err := control.Compare(t.Context(), []byte("kind: none")); err == nil || !strings.Contains(err.Error(), "apiVersion") {
		t.Errorf("error %v, want the missing field of the configuration", err)
	}
}
