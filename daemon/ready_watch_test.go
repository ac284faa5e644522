package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/config"
)

// writeLargeConfig writes a configuration in which each cluster has a listener for the network, and 33 clients with
// one grant. It returns the file's path. cluster has the fields that all clusters share.
func writeLargeConfig(t testing.TB, dir string, clusters int, cluster string) string {
	t.Helper()
	var text strings.Builder
	fmt.Fprintf(&text, `apiVersion: kuberelay/v1alpha1
kind: Configuration
audit: {file: %[1]s/audit}
admin: {controlSocket: %[1]s/admin.sock}
policies: [{name: read, rules: [{verbs: [get], nonResourceURLs: [/api]}]}]
credentials: [{name: shared, tokenFile: %[1]s/token}]
`, dir)
	text.WriteString("clusters:\n")
	for n := range clusters {
		fmt.Fprintf(&text, "- {name: c%d, %s}\n", n, cluster)
	}
	text.WriteString("listeners:\n")
	for n := range clusters {
		fmt.Fprintf(&text, "- {name: l%d, address: '127.0.0.1:0', mode: shared, cluster: c%[1]d, identify: [bearer], "+
			"proxyProtocol: {from: [127.0.0.1/32]}}\n", n)
	}
	text.WriteString("clients:\n")
	for n := range 33 * clusters {
		fmt.Fprintf(&text, "- {name: u%d, match: [{tokenSHA256: '%064x'}], grants: [{cluster: c%d, credential: shared, policy: read}]}\n",
			n, n+1, n/33)
	}
	writePrivate(t, dir, "token", "secret")
	return writePrivate(t, dir, "config.yaml", text.String())
}

func writePrivate(t testing.TB, dir, name, content string) (path string) {
	t.Helper()
	path = filepath.Join(dir, name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// readinessAllocations returns the allocations of one second's readiness check.
func readinessAllocations(t *testing.T, clusters int) (allocations float64) {
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		kubeconfig := writePrivate(t, dir, "kubeconfig",
			"current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}]")
		cfg, err := config.Load(writeLargeConfig(t, dir, clusters, "kubeconfig: {path: "+kubeconfig+"}"))
		if err != nil {
			t.Fatal(err)
		}
		d, err := New(cfg, Options{})
		if err != nil {
			t.Fatal(err)
		}
		defer d.Stop(t.Context())
		allocations = testing.AllocsPerRun(10, func() {
			ctx, cancel := context.WithTimeout(t.Context(), 1500*time.Millisecond)
			defer cancel()
			d.watchReadiness(ctx)
		})
	})
	return allocations
}

func TestReadinessCostsLinearly(t *testing.T) {
	few := readinessAllocations(t, 4)
	many := readinessAllocations(t, 40)
	if many > 12*few {
		t.Errorf("4 clusters take %.0f allocations a second, and 40 take %.0f", few, many)
	}
}
