package grant

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/decision"
)

// restart replaces the service of a host from newHost, and keeps its store.
func (h *host) restart() {
	h.Service = New(h.o)
	h.Configure(h.cfg)
	h.o.Reapply()
}

// wantReports does what WatchExpiry does at a tick, and compares the steps that wait for the audit log.
func (h *host) wantReports(want ...State) {
	h.t.Helper()
	if h.timed.Load() {
		h.o.Reapply()
	}
	var got []State
	for len(h.reports) > 0 {
		got = append(got, (<-h.reports).State)
	}
	if !slices.Equal(got, want) {
		h.t.Errorf("steps %q, want %q", got, want)
	}
}

func TestAGrantThatExpiresDuringARestartEndsOnce(t *testing.T) {
	for name, by := range map[string]string{"without gossip": "", "granted by this host": "a", "granted by a peer": "b"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				h := newHost(t, 0)
				h.request("dev/ann", "all")
				if by != "" {
					known := slices.Clone(h.store.Snapshot().Pending)
					known[0].By = by
					h.store.Settle(known, nil, &decision.Known{})
				}
				h.wantReports(Active)
				h.restart()
				h.wantReports()

				pass(time.Hour)
				h.restart()
				h.store.KeepNotices([]byte("[]")) // any change drops expired decisions
				h.wantReports(Ended)
				h.restart()
				h.wantReports()
			})
		})
	}
}
