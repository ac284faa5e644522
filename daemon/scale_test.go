//go:build slow && !race

// The race detector would distort the times.

package daemon_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// crowd writes a configuration file with n clients, each with two kinds of
// evidence and limits of its own.
func crowd(t testing.TB, n int) (path string) {
	t.Helper()
	dir := t.TempDir()
	token := filepath.Join(dir, "token")
	if err := os.WriteFile(token, []byte(testdaemon.BrokerToken), 0o600); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	fmt.Fprintf(&b, `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: test, kubeconfig: {path: %s}}
credentials:
- {name: broker, tokenFile: %s}
policies:
- {name: all, rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]}
listeners:
- {name: tokens, address: "127.0.0.1:0", mode: shared, cluster: test, identify: [uid, bearer]}
clients:
`, fakeapi.New(t, fakeapi.Options{}).Kubeconfig(testdaemon.Token), token)
	for i := range n {
		fmt.Fprintf(&b, `- name: client-%d
  match:
  - uid: %d
  - tokenSHA256: "%064x"
    expires: 2099-01-01T00:00:00Z
  grants:
  - cluster: test
    credential: broker
    impersonate: {user: client-%[1]d, groups: [dev, ops]}
    policy: all
  limits: {requestsPerSecond: 20, burst: 50}
`, i, i+10_000, i+1)
	}
	path = filepath.Join(dir, "config.yaml")
	if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// load loads a configuration with n clients, and returns how long that took.
func load(t *testing.T, n int) time.Duration {
	t.Helper()
	path := crowd(t, n)
	begin := time.Now()
	cfg, err := config.Load(path)
	if err != nil {
		t.Fatal(err)
	}
	d, err := daemon.New(cfg, daemon.Options{ConfigFile: path, Load: func() (*config.Configuration, error) { return config.Load(path) }})
	took := time.Since(begin)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := d.Stop(context.Background()); err != nil {
			t.Error(err)
		}
	}()
	if clients := d.Status().Clients; len(clients) != n {
		t.Errorf("%d clients, want %d", len(clients), n)
	}
	return took
}

// Ten times the clients take about ten times as long, and not a hundred times. The machine
// may do something else during one measurement, but hardly during each.
func TestTenThousandClientsAreLoadedSoon(t *testing.T) {
	for tries := 3; ; tries-- {
		few, many := load(t, 1_000), load(t, 10_000)
		t.Logf("1,000 clients take %v, 10,000 take %v", few, many)
		if many < 30*few {
			return
		}
		if tries == 1 {
			t.Fatal("the time grows faster than the number of clients")
		}
	}
}
