package faults

import (
	"context"
	"maps"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

func reporter() (r *Reporter, logs *observer.ObservedLogs, events *admin.Events) {
	core, logs := observer.New(zap.InfoLevel)
	events = new(admin.Events)
	return &Reporter{Log: zap.New(core), Metrics: admin.NewMetrics(admin.Build{}), Pulse: new(stall.Monitor), Event: events.Add}, logs, events
}

var testGuard = guard.At("test of faults")

func TestAPanicIsReportedOncePerPlace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, logs, events := reporter()
		r.Stop() // without Start it does nothing
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		r.Start(ctx, &work)
		for range 3 {
			testGuard.Do(func() { panic("planted") })
		}
		lines := logs.FilterField(zap.String("where", "test of faults")).All()
		if len(lines) != 1 || lines[0].Message != "recovered from a panic" || len(events.Latest()) != 1 {
			t.Errorf("log %v, events %v, want one of each", lines, events.Latest())
		}
		cancel()
		work.Wait()
		r.Stop()
	})
}

func TestTheReporterReportsAStallAndItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, logs, events := reporter()
		ctx, cancel := context.WithCancel(t.Context())
		var work sync.WaitGroup
		r.Start(ctx, &work)
		beat := r.Pulse.Of("reload").Beat("files")
		r.Pulse.Of("gossip").Beat("peers")
		beat.Within(time.Second)
		synctest.Sleep(stall.Grace + 5*time.Second)
		if want := map[string]bool{"reload": true, "gossip": false}; !maps.Equal(r.Stalled(), want) {
			t.Errorf("stalled %v, want %v", r.Stalled(), want)
		}
		if s := r.Status(); len(s) != 1 || s[0].What != "reload" || s[0].Part != "files" {
			t.Errorf("status %+v", s)
		}
		stuck := logs.FilterMessageSnippet("is stuck").All()
		if len(stuck) != 1 || !strings.Contains(stuck[0].ContextMap()["goroutines"].(string), "TestTheReporterReportsAStallAndItsEnd") {
			t.Errorf("log %v, want a line with all stacks", stuck)
		}
		beat.Rest()
		synctest.Sleep(5 * time.Second)
		if logs.FilterMessageSnippet("no longer stuck").Len() != 1 || len(events.Latest()) != 2 || len(r.Status()) != 0 {
			t.Errorf("log %v, events %v, status %v", logs.All(), events.Latest(), r.Status())
		}
		cancel()
		work.Wait()
		r.Stop()
	})
}
