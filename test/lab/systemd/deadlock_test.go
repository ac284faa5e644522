//go:build mutants

package systemd

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab/systemd/deadlock"
)

// TestADeadlockEndsWithARestart uses the units as shipped.
func TestADeadlockEndsWithARestart(t *testing.T) {
	program := filepath.Join(t.TempDir(), "kuberelay")
	t.Setenv("CGO_ENABLED", "0") // the host has another C library
	root, err := repository()
	must(t, err)
	must(t, deadlock.Build(t.Context(), root, t.TempDir(), "-trimpath", "-o", program, "./cmd/kuberelay"))
	h := boot(t, 1)
	h.install(t)
	h.configure(t, h.gossip(h.run("kuberelay gossip-key")))
	must(t, command("cp", "--remove-destination", program, filepath.Join(h.files, "usr/bin/kuberelay")))
	h.run("sed -i /^WatchdogSec/d /etc/systemd/system/kuberelay.service.d/test.conf && systemctl daemon-reload && systemctl restart kuberelay")
	h.awaitReady()
	for _, d := range deadlock.All {
		t.Run(d.Name, func(t *testing.T) {
			at := *h
			at.t = t
			at.endsDeadlock(d)
		})
	}
}

func (h *host) endsDeadlock(d deadlock.Deadlock) {
	h.t.Helper()
	before, restarts := h.journalCursor(), h.property("kuberelay", "NRestarts")
	h.run("touch " + deadlock.Trigger + d.Name)
	h.await("the deadlock", 30*time.Second, func() string {
		out, _ := h.try("ls " + deadlock.Trigger + d.Name + " 2>/dev/null")
		return out
	})
	began := time.Now()
	var slowest time.Duration
	var said string
	h.await("the status to say what stands still", time.Minute, func() string {
		asked := time.Now()
		out, err := h.try("kuberelay status")
		slowest = max(slowest, time.Since(asked))
		if !strings.Contains(out, d.Says+" (") || !strings.Contains(out, "has not moved for") {
			return out
		}
		if err == nil {
			h.t.Error("kuberelay status ends with 0")
		}
		said, _, _ = strings.Cut(out, "\nCLUSTER")
		return ""
	})
	after := time.Since(began)
	h.await("a restart", time.Minute, func() string {
		if h.property("kuberelay", "NRestarts") == restarts {
			return "it has not restarted"
		}
		return ""
	})
	h.awaitReady()
	took := time.Since(began)
	h.t.Logf("the status said so after %v, and never took longer than %v; it was ready again after %v\n%s",
		after.Round(time.Second), slowest.Round(time.Millisecond), took.Round(time.Second), said)
	if took > time.Minute {
		h.t.Errorf("it was ready again after %v, want a minute at most", took)
	}
	journal := h.journal(before)
	if n := strings.Count(journal, `"goroutines"`); n != 1 || strings.Contains(journal, "\ngoroutine 1 [") || !strings.Contains(journal, "Watchdog timeout") {
		h.t.Errorf("the journal has the stacks %d times, want once, and the watchdog:\n%.20000s", n, journal)
	}
}
