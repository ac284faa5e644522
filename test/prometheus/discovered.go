package main

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
)

// checkDiscoveredAlerts checks that the alerts fire for crashed servers that the cluster no longer lists,
// and not for replaced ones. It uses its own Prometheus, whose rules wait seconds instead of minutes.
func checkDiscoveredAlerts(ctx context.Context, t testing.TB, kuberelay string) error {
	dir, s := t.TempDir(), startAPIServers(t, 6)
	list := func(others ...*fakeapi.Server) {
		addresses := []string{s[0].Addr}
		for _, other := range others {
			addresses = append(addresses, other.Addr)
		}
		for _, server := range s {
			server.SetEndpoints(addresses...)
		}
	}
	list(s[1], s[2])
	admin, err := launch.FreeAddress("127.0.0.1:0")
	if err != nil {
		return err
	}
	rules, err := os.ReadFile("deploy/prometheus/kuberelay.rules.yml")
	if err != nil {
		return err
	}
	for name, text := range map[string]string{
		"rules.yml": strings.NewReplacer("for: 5m", "for: 5s", "for: 10m", "for: 5s", "[2m]", "[3s]").Replace(string(rules)),
		"config.yaml": fmt.Sprintf(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: %q}, discovery: {interval: 1s}}]
listeners: [{name: raw, address: "127.0.0.1:0", mode: passthrough, cluster: prod}]
admin: {address: %q, controlSocket: %q}
`, s[0].Kubeconfig("check"), admin, filepath.Join(dir, "admin.sock")),
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			return err
		}
	}
	relay, err := start(ctx, kuberelay, "serve", "--config="+filepath.Join(dir, "config.yaml"))
	if err != nil {
		return err
	}
	defer relay.stop()
	prom, err := startPrometheus(ctx, dir, filepath.Join(dir, "rules.yml"), admin)
	if err != nil {
		return err
	}
	defer prom.stop()

	const alerts = `ALERTS{alertname=~"KuberelayUpstreamDown|KuberelayNoRedundancy"`
	healthy := func(n int) string {
		return fmt.Sprintf(`cluster:kuberelay_upstreams:count == %d and cluster:kuberelay_upstreams_usable:sum == %[1]d`+
			` unless on () %s}`, n, alerts)
	}
	order := func(verb string) {
		cmd := exec.CommandContext(ctx, kuberelay, verb, "prod", s[4].Addr, "--config="+filepath.Join(dir, "config.yaml"))
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Errorf("%s: %v: %s", verb, err, out)
		}
	}
	for _, step := range []struct {
		name string
		do   func()
		want string
	}{
		{"discovery", func() {}, healthy(3)},
		{"two servers crash", func() { list(); s[1].Down(); s[2].Down() }, `count(` + alerts + `,alertstate="firing"}) == 3`},
		{"both are replaced", func() { list(s[3], s[4]) }, healthy(3)},
		{"a further one joins", func() { list(s[3], s[4], s[5]) }, healthy(4)},
		{"the server that it replaces leaves", func() { list(s[4], s[5]); s[3].Down() }, healthy(3)},
		{"a server is removed for good", func() { list(s[5]); s[4].Down() }, alerts + `,alertstate="firing"}`},
		{"it is drained and undrained", func() { order("drain"); order("undrain") }, healthy(2)},
	} {
		step.do()
		if err := prom.await(ctx, step.want); err != nil {
			return relay.said(fmt.Errorf("%s: %w", step.name, err))
		}
	}
	fmt.Println("The alerts fire for discovered servers that crash, and not for replaced ones")
	return nil
}
