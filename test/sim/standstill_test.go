//go:build slow

package sim

import (
	"context"
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// Usually a whole world takes a tenth of a second.
var standstill = flag.Duration("standstill", 90*time.Second, "how long a world, or five simulated minutes of a stage, may take on a real clock")

// exitStandstill is the exit code of a process whose world is stuck.
const exitStandstill = 3

// watchdog ends the process if a world's clock stops, because a goroutine spins or is deadlocked on a mutex. The
// test cannot recover from that.
type watchdog struct {
	stop     context.CancelFunc
	advanced atomic.Bool
}

// watch starts a watchdog. Call it outside the synctest bubble.
func watch(s scenario) *watchdog {
	ctx, stop := context.WithCancel(context.Background())
	w := &watchdog{stop: stop}
	go func() {
		if !w.awaitStandstill(ctx) {
			return
		}
		stacks := make([]byte, 8<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		fmt.Fprintf(os.Stderr, "seed %d: 0s standstill: the clock has stood still for %v of real time\n", s.Seed, *standstill)
		for stack := range strings.SplitSeq(string(stacks), "\n\n") {
			head, _, _ := strings.Cut(stack, "\n")
			if strings.Contains(head, "synctest bubble") && !strings.Contains(head, "durable") { // it keeps the clock from going on
				fmt.Fprintf(os.Stderr, "%s\n\n", stack)
			}
		}
		os.Exit(exitStandstill)
	}()
	return w
}

// awaitStandstill returns false if ctx ends first.
func (w *watchdog) awaitStandstill(ctx context.Context) bool {
	for {
		select {
		case <-ctx.Done():
			return false
		case <-time.After(*standstill):
			if !w.advanced.Swap(false) {
				return true
			}
		}
	}
}

// followClock gives a world more real time for every five simulated minutes, since hours can take minutes on
// a busy machine. It ends after a day, so that an endless world still fails. Call it inside the bubble.
func (w *watchdog) followClock() {
	const step = 5 * time.Minute
	for after := step; after <= 24*time.Hour; after += step {
		time.AfterFunc(after, func() { w.advanced.Store(true) })
	}
}

func TestTheWatchdogWaitsWhileTheClockAdvances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var w watchdog
		began := time.Now()
		for _, after := range []time.Duration{*standstill / 2, *standstill * 3 / 2} {
			time.AfterFunc(after, func() { w.advanced.Store(true) })
		}
		stuck := w.awaitStandstill(t.Context())
		if took, want := time.Since(began), *standstill*3; !stuck || took != want {
			t.Errorf("standstill is %t after %v, want true after %v", stuck, took, want)
		}
	})
}
