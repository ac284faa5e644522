//go:build matrix

package e2e

import (
	"bytes"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestNothingThatInitOrJoinWritesEndsWithinAYear uses a cluster that shortens tokens to an hour.
func TestNothingThatInitOrJoinWritesEndsWithinAYear(t *testing.T) {
	program := filepath.Join(filepath.Dir(cluster.Paths.APIServer), "kube-controller-manager")
	if _, err := os.Stat(program); err != nil {
		t.Skipf("needs kube-controller-manager, which fills in the token of a Secret: %v", err)
	}
	short, err := lab.Start(t.Context(), lab.Options{Servers: 1, Nodes: 1, ExtraAPIServerArgs: func(int) []string {
		return []string{"--service-account-max-token-expiration=1h"}
	}})
	check(t, err)
	t.Cleanup(func() { check(t, short.Close()) })
	admin := "--kubeconfig=" + short.Kubeconfig()
	manager := exec.CommandContext(t.Context(), program, admin, "--controllers=serviceaccount-token", "--leader-elect=false", "--secure-port=0",
		"--service-account-private-key-file="+filepath.Join(short.Dir, "pki", "service-account.key"))
	check(t, short.StartChild(manager))
	t.Cleanup(func() { manager.Wait() })

	output := func(name string, args ...string) []byte {
		t.Helper()
		var stderr bytes.Buffer
		cmd := exec.CommandContext(t.Context(), name, args...)
		cmd.Stderr = &stderr
		out, err := cmd.Output()
		if err != nil {
			t.Fatalf("%s %q: %v: %s", name, args, err, &stderr)
		}
		return out
	}
	output(kubectlPath, admin, "create", "serviceaccount", "probe")
	if time.Until(tokenExpiry(t, output(kubectlPath, admin, "create", "token", "probe", "--duration=8760h"))) > time.Hour {
		t.Fatal("the cluster does not shorten tokens")
	}

	base, err := os.MkdirTemp("", "kr") // the paths of sockets must be short
	check(t, err)
	t.Cleanup(func() { os.RemoveAll(base) })
	first, second, bundle := filepath.Join(base, "1"), filepath.Join(base, "2"), filepath.Join(base, "bundle")
	output(kuberelay, "init", admin, "--users=alice", "--host=127.0.0.2", "--dir="+first)
	check(t, os.WriteFile(bundle, output(kuberelay, "hosts", "add", "127.0.0.3", "--config="+filepath.Join(first, "config.yaml")), 0o600))
	output(kuberelay, "join", bundle, "--dir="+second)

	inAYear := time.Now().AddDate(1, 0, 0)
	for _, dir := range []string{first, second} {
		for _, name := range []string{"authority.crt", "tls.crt", "relay.crt"} {
			text, err := os.ReadFile(filepath.Join(dir, name))
			check(t, err)
			block, _ := pem.Decode(text)
			certificate, err := x509.ParseCertificate(block.Bytes)
			check(t, err)
			if certificate.NotAfter.Before(inAYear) {
				t.Errorf("%s in %s expires at %v", name, dir, certificate.NotAfter)
			}
		}
		token, err := os.ReadFile(filepath.Join(dir, "prod.token"))
		check(t, err)
		if at := tokenExpiry(t, token); !at.IsZero() && at.Before(inAYear) {
			t.Errorf("the token in %s expires at %v", dir, at)
		}
		if who := output(kubectlPath, "--kubeconfig="+filepath.Join(dir, "prod.kubeconfig"), "auth", "whoami"); !bytes.Contains(who, []byte("kube-system:kuberelay")) {
			t.Errorf("with the token in %s, the cluster sees:\n%s", dir, who)
		}
	}
}

// tokenExpiry returns the claim exp of a JWT, or the zero time if the token has none.
func tokenExpiry(t *testing.T, token []byte) time.Time {
	t.Helper()
	payload, err := base64.RawURLEncoding.DecodeString(strings.Split(string(token), ".")[1])
	check(t, err)
	var claims struct{ Exp int64 }
	check(t, json.Unmarshal(payload, &claims))
	if claims.Exp == 0 {
		return time.Time{}
	}
	return time.Unix(claims.Exp, 0)
}
