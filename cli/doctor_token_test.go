package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestDoctorSaysWhoseATokenIsAndWhetherItIsRevoked(t *testing.T) {
	var socket string
	running := testdaemon.StartShared(t, 1, func(r *testdaemon.Shared, cfg *config.Configuration) {
		socket = r.Path("control.sock")
		cfg.Admin.ControlSocket = socket
	})
	token, sum := identify.NewToken()
	file := filepath.Join(t.TempDir(), "config.yaml")
	write(t, file, fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: %s}}]
credentials: [{name: prod, tokenFile: %s}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
clients: [{name: alice, match: [{tokenSHA256: %q}], grants: [{cluster: prod, credential: prod, policy: p, impersonate: {user: ann}}]}]
listeners: [{name: l, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer]}]
admin: {controlSocket: %s}
`, fakeapi.New(t, fakeapi.Options{}).Kubeconfig("x"), running.Path("broker"), sum, socket))
	args := []string{"doctor", "--config", file, "--token-file", running.File("alice.token", token+"\n")}
	r := run(t, "kuberelay", args...)
	if r.code != 0 || !strings.Contains(r.stdout, "it is alice, by token:"+sum[:8]) || !strings.Contains(r.stdout, "as user ann") || strings.Contains(r.stdout+r.stderr, token) {
		t.Errorf("%+v, want alice, and no token", r)
	}
	running.Revoke("alice")
	if r := run(t, "kuberelay", args...); r.code != command.ExitFailure || !strings.Contains(r.stdout, "an operator has revoked alice") {
		t.Errorf("%+v, want the revocation", r)
	}
}
