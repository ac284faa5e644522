package faults

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

const (
	// maxStacks bounds the stacks in the log: journald cuts lines at 48 KiB.
	maxStacks = 40 << 10
	// stacksInterval is the minimum time between two dumps of the stacks.
	stacksInterval = time.Minute
)

// watchStalls logs when a part gets stuck, with the stacks of all goroutines, and when the part makes
// progress again. It returns when ctx ends.
func (r *Reporter) watchStalls(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var reported []stall.Stall
	var dumped time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		current := r.Pulse.Stalls()
		for _, s := range current {
			if slices.ContainsFunc(reported, s.Same) {
				continue
			}
			fields := []zap.Field{zap.String("what", s.What), zap.String("part", s.Part), zap.Time("since", s.Since)}
			if dumped.IsZero() || time.Since(dumped) > stacksInterval {
				dumped = time.Now()
				fields = append(fields, zap.String("goroutines", stall.Stacks(maxStacks)))
			}
			r.Log.Error("a part of kuberelay is stuck: restart the process, unless a watchdog does", fields...)
			r.Event(admin.Event{Kind: admin.EventProcess, Text: s.String()})
		}
		for _, s := range reported {
			if !slices.ContainsFunc(current, s.Same) {
				r.Log.Info("a part of kuberelay is no longer stuck", zap.String("what", s.What), zap.String("part", s.Part))
				r.Event(admin.Event{Kind: admin.EventProcess, Text: s.Name() + " is no longer stuck"})
			}
		}
		reported = current
	}
}

// Stalled reports for every monitored part whether it is stuck, for the metric.
func (r *Reporter) Stalled() map[string]bool {
	all := make(map[string]bool)
	for _, what := range r.Pulse.Subjects() {
		all[what] = false
	}
	for _, s := range r.Pulse.Stalls() {
		all[s.What] = true
	}
	return all
}

// Status lists what is stuck, for the status.
func (r *Reporter) Status() (all []admin.StallStatus) {
	for _, s := range r.Pulse.Stalls() {
		all = append(all, admin.StallStatus{What: s.What, Part: s.Part, Since: s.Since})
	}
	return all
}
