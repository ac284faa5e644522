//go:build slow

package passthrough_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestTheLastServerGetsConnectionsAlthoughItsProbesTimeOut(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 1, testdaemon.NoticeHungServers, func(c *config.Configuration) {
		c.Clusters[0].HealthCheck.Interval = 50 * time.Millisecond
	})
	h.Servers[0].SetFault(fakeapi.HangHandshake)
	h.AwaitState(0, "DEGRADED")
	if _, code := h.ask(connect(h.Servers[0].Addr)); code != http.StatusOK {
		t.Errorf("status %d, want 200", code)
	}
	h.Servers[0].SetFault(fakeapi.NoFault)
	h.AwaitState(0, "READY")
	h.through(h.Servers[0].Addr)
}

func TestATargetThatCouldSteerATerminalIsMalformed(t *testing.T) {
	t.Parallel()
	h := start(t, config.Connect, 1)
	for _, target := range []string{"a\u009b2J:443", "a\u202eb:443", "a\x7f:443"} {
		if _, code := h.ask(connect(target)); code != http.StatusBadRequest {
			t.Errorf("%q: %d, want 400", target, code)
		}
	}
}
