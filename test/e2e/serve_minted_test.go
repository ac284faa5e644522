package e2e

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// mintedSeconds is the lifetime of tokens from the Unix socket in these tests,
// instead of ten minutes.
const mintedSeconds = 6

// buildShortLived compiles kuberelay with that lifetime.
func buildShortLived(t *testing.T) (program string) {
	t.Helper()
	dir, err := os.MkdirTemp(cacheDir, "short-lived-")
	check(t, err)
	program = filepath.Join(dir, "kuberelay")
	ldflags := fmt.Sprintf("-ldflags=-w -X github.com/kuberelay/kuberelay/daemon.mintedFor=%ds", mintedSeconds)
	check(t, lab.BuildKuberelay(t.Context(), program, ldflags))
	return program
}

// minted gets a token from the Unix socket, and returns a relay whose kubectl
// uses only that token.
func (s *served) minted(t *testing.T, p *person) *relay {
	t.Helper()
	cmd := p.prepare(exec.CommandContext(t.Context(), kuberelay, "credential", "--socket="+s.socket))
	out, err := cmd.Output()
	check(t, err)
	var credential struct{ Status struct{ Token string } }
	check(t, json.Unmarshal(out, &credential))
	return s.withKubeconfig(p, "minted", fmt.Sprintf(`{apiVersion: v1, kind: Config, current-context: c,
clusters: [{name: c, cluster: {server: %q, certificate-authority-data: %q}}],
users: [{name: u, user: {token: %q}}],
contexts: [{name: c, context: {cluster: c, user: u}}]}`, s.team, s.authorityData(), credential.Status.Token))
}

// TestServeTokensOfTheSocketExpire: with kuberelay's kubeconfig, kubectl gets a
// token for each run. An expired token is refused for new requests; streams
// that were opened with it stay open until the client loses its permission.
func TestServeTokensOfTheSocketExpire(t *testing.T) {
	pod := newPod(t)
	all := people(t, "alice", "bob")
	alice, bob := all[0], all[1]
	s := startServe(t, setup{program: buildShortLived(t), clients: []string{alice.client("shell"), bob.client("all")}})
	namespace := s.byToken(bob).namespace()
	for _, c := range []struct {
		name, reason string
		cut, back    func()
	}{
		{"revoked", "revoked", func() { s.must("revoke", "alice") }, func() { s.must("revoke", "alice", "--lift") }},
		{
			"removed from the configuration", "removed",
			func() { s.setup.clients = []string{bob.client("all")}; s.reload() },
			func() { s.setup.clients = []string{alice.client("shell"), bob.client("all")}; s.reload() },
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			records := s.record()
			ofAlice := openStreams(t, s.byUser(alice), "alice", namespace, pod)
			later := s.minted(t, alice) // expires after the streams' tokens
			limit := time.Now().Add(waitLimit)
			for expired := false; !expired; pause(t.Context(), 300*time.Millisecond) {
				_, err := later.kubectl("", "get", "--raw=/version")
				expired = err != nil
				if expired && !strings.Contains(err.Error(), "the token has expired") {
					t.Fatalf("with the token of before: %v, want it refused", err)
				}
				if time.Now().After(limit) {
					t.Fatalf("a token of %d seconds is still accepted", mintedSeconds)
				}
			}
			s.byUser(alice).mustKubectl("", "get", "configmaps", "-n", namespace) // with the next token
			ofAlice.alive(t)

			cause := time.Now()
			c.cut()
			ofAlice.watch.endsWithin(t, "the watch", cause)
			ofAlice.shell.endsWithin(t, "the exec", cause)
			records.closedBy(t, "alice", c.reason, 2, cause)
			c.back()
		})
	}
}
