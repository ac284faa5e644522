package daemon_test

import (
	"context"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// The control socket and the admin server answer before the start has ended. The race detector
// judges the calls beside it.
func TestADaemonThatStartsCanBeAskedButNotReloaded(t *testing.T) {
	t.Parallel()
	servers := testdaemon.Servers(t, 2)
	cfg := testdaemon.Configuration(servers)
	failFast, cancel := context.WithCancel(t.Context())
	cancel()
	var d *daemon.Daemon
	var early error
	core, logs := observer.New(zap.InfoLevel)
	log := zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.Message == "admin server listening" {
			_, early = d.Reload(failFast)
		}
		return nil
	}))
	d, err := daemon.New(cfg, daemon.Options{Log: log, Load: func() (*config.Configuration, error) { return cfg, nil }})
	if err != nil {
		t.Fatal(err)
	}
	testdaemon.Of(t, d, servers, logs)
	var beside sync.WaitGroup
	beside.Go(func() { d.Addr("proxy") })
	beside.Go(func() { d.Status() })
	err = d.Start(t.Context())
	if beside.Wait(); err != nil {
		t.Fatal(err)
	}
	if early == nil || !strings.Contains(early.Error(), "still starting") {
		t.Errorf("a reload during the start: %v, want it to wait", early)
	}
	if _, err := d.Reload(failFast); err != nil {
		t.Errorf("a reload after the start: %v", err)
	}
}
