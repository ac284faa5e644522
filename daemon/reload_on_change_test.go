package daemon

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/config"
)

func TestAConfigurationIsAppliedOnceItLoads(t *testing.T) {
	const first = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: DIR/kubeconfig}}]
listeners: [{name: proxy, address: "127.0.0.1:0", mode: shared, cluster: prod, identify: [bearer]}]
audit: {file: DIR/audit}
`
	synctest.Test(t, func(t *testing.T) {
		dir := t.TempDir()
		write := func(name, content string) {
			if err := os.WriteFile(filepath.Join(dir, name), []byte(strings.ReplaceAll(content, "DIR", dir)), 0o600); err != nil {
				t.Fatal(err)
			}
		}
		write("kubeconfig", "current-context: c\ncontexts: [{name: c, context: {cluster: c}}]\nclusters: [{name: c, cluster: {server: 'https://127.0.0.1:1'}}]")
		write("config.yaml", first)
		core, logs := observer.New(zap.InfoLevel)
		o := Options{Log: zap.New(core), ConfigFile: filepath.Join(dir, "config.yaml")}
		o.Load = func() (*config.Configuration, error) { return config.LoadLenient(o.ConfigFile) }
		cfg, err := o.Load()
		if err != nil {
			t.Fatal(err)
		}
		d, err := New(cfg, o)
		if err != nil {
			t.Fatal(err)
		}
		defer func() { _ = d.Stop(context.Background()) }()
		d.life.loop(configWatchGuard, d.reloader.watchFiles)
		after := func(wait time.Duration, wantRejected, wantReloaded int) {
			t.Helper()
			synctest.Sleep(wait)
			rejected := logs.FilterMessageSnippet("reload rejected").Len()
			reloaded := logs.FilterMessage("configuration reloaded").Len()
			if rejected != wantRejected || reloaded != wantReloaded {
				t.Fatalf("%d reloads were rejected and %d applied, want %d and %d: %v", rejected, reloaded, wantRejected, wantReloaded, logs.All())
			}
		}
		after(time.Minute, 0, 0)
		write("config.yaml", first+"credentials: [{name: new, tokenFile: DIR/token}]")
		after(time.Minute, 1, 0)
		write("token", "a-token")
		after(loadRetry+filePoll, 1, 1)
		after(time.Minute, 1, 1)
		if events, _ := os.ReadFile(cfg.Audit.File); strings.Count(string(events), "\n") != 2 {
			t.Errorf("want an audit event for each of the two reloads:\n%s", events)
		}

		// This one loads, but cannot be applied.
		write("config.yaml", strings.Replace(first, "DIR/audit", "DIR/missing/audit", 1))
		after(time.Minute, 2, 1)
	})
}
