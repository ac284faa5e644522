package cli

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/os/bounded"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestATokenIsReadAsPeopleHaveIt(t *testing.T) {
	for _, text := range []string{"a.b.c", "a.b.c\n", "\ufeffa.b.c\r\n", "Bearer a.b.c\n", `{"kind":"ExecCredential","status":{"token":"a.b.c"}}`} {
		if got, err := readToken("-", strings.NewReader(text)); err != nil || got.Reveal() != "a.b.c" {
			t.Errorf("%q: %q, %v", text, got.Reveal(), err)
		}
	}
	for _, text := range []string{"", "canary\ncanary", "\xff\xfec\x00", strings.Repeat("canary", int(bounded.Token))} {
		if _, err := readToken("-", strings.NewReader(text)); err == nil || strings.Contains(err.Error(), "canary") {
			t.Errorf("%.20q: %v, want an error without the text", text, err)
		}
	}
	if _, err := readToken("canary-in-place-of-a-file", nil); err == nil || strings.Contains(err.Error(), "canary") {
		t.Errorf("%v, want an error without the name", err)
	}
}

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
	if r := run(t, "kuberelay", args...); r.code != exitFailure || !strings.Contains(r.stdout, "an operator has revoked alice") {
		t.Errorf("%+v, want the revocation", r)
	}
}
