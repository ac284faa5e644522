package daemon_test

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// TestTheStatusSaysWhenEventsAreLost, and so does readiness if requests are refused.
func TestTheStatusSaysWhenEventsAreLost(t *testing.T) {
	t.Parallel()
	for _, onFailure := range []string{audit.OnFailureBlock, audit.OnFailureBlockAll, audit.OnFailureIgnore} {
		t.Run(onFailure, func(t *testing.T) {
			t.Parallel()
			r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, c *config.Configuration) { c.Audit.OnFailure = onFailure })
			create := "POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0" + testdaemon.Bearer(testdaemon.AliceToken)
			blocks, reads := onFailure != audit.OnFailureIgnore, onFailure == audit.OnFailureBlockAll
			r.Ask(t, create)
			if a := r.Daemon.Status().Audit; a == nil || a.Blocks != blocks || a.Error != "" {
				t.Errorf("audit is %+v while events are written", a)
			}
			r.FillDisk()
			r.Ask(t, create)
			if a := r.Daemon.Status().Audit; a == nil || a.Blocks != blocks || a.BlocksReads != reads || !strings.Contains(a.Error, "no space left on device") {
				t.Errorf("audit is %+v after an event was lost", a)
			}
			if err := r.Daemon.Ready(); (err != nil) != blocks {
				t.Errorf("Ready() = %v; requests are refused: %v", err, blocks)
			}
		})
	}
}
