// Package faults reports kuberelay's internal failures to operators: panics that package guard has
// recovered, and parts of the process that are stuck.
package faults

import (
	"context"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Reporter reports panics and stalls in the log, the metrics and the status events. All exported fields
// except Rest are required.
type Reporter struct {
	Log     *zap.Logger
	Metrics *admin.Metrics
	Pulse   *stall.Monitor
	Rest    *idle.Gate // may be nil
	// Event receives the events for the status.
	Event func(admin.Event)

	panics logthrottle.Throttle // log lines by place
	stop   func()               // set by Start
}

var (
	stallWatchGuard  = guard.At("watch of what stands still")
	stallReportGuard = guard.At("report of what stands still")
)

// Start begins to report. Stuck parts are logged on a separate goroutine,
// because the log itself may be stuck.
func (r *Reporter) Start(ctx context.Context, work *sync.WaitGroup) {
	r.stop = guard.Listen(r.panicked)
	stallWatchGuard.GoLoopIn(ctx, work, func() { r.Rest.Run(ctx, r.Pulse.Run) })
	stallReportGuard.GoLoopIn(ctx, work, func() { r.Rest.Run(ctx, r.watchStalls) })
}

// Stop ends the reports of panics. It may be called without Start.
func (r *Reporter) Stop() {
	if r.stop != nil {
		r.stop()
	}
}

func (r *Reporter) panicked(p guard.Panic) {
	r.Metrics.Panic(p.Where)
	skipped, due := r.panics.Due(p.Where, time.Now())
	if !due {
		return
	}
	r.Log.Error("recovered from a panic",
		zap.String("where", p.Where), zap.String("panic", p.Text()),
		zap.Int("more-since-the-last-line", skipped), zap.String("stack", p.Trace()))
	r.Event(admin.Event{
		Kind: admin.EventProcess,
		Text: "recovered from a fault of kuberelay (a panic): " + p.Where + "; the log has the stack",
	})
}
