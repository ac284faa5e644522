package process

import (
	"context"
	"os"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

const (
	// exitMargin is how long after the grace period the process is forced to exit.
	// systemd is notified of the same deadline.
	exitMargin = 5 * time.Second
	// finalLogTimeout is the part of exitMargin that is left for logging what hung.
	finalLogTimeout = time.Second
	// maxStackBytes bounds that log line: journald truncates at 48 KiB.
	maxStackBytes = 40 << 10
)

var (
	exitDeadlineGuard = guard.At("deadline of the process")
	finalLogGuard     = guard.At("last words of the process")
)

// exitWatchdog guarantees that the process exits after a signal, even if the daemon's start or stop, a
// reload or the log hangs. It sits between the signals and their handlers, and never blocks.
type exitWatchdog struct {
	grace func() time.Duration // must not block
	log   *zap.Logger
	ends  func(os.Signal) bool // whether a signal stops the process
	exit  func(code int)       // os.Exit

	begun chan struct{} // closed when the process begins to stop, with or without a signal
}

// relay forwards signals until done is closed. Once the process has begun to stop, it
// keeps running until the process exits.
func (e *exitWatchdog) relay(signals <-chan os.Signal, done <-chan struct{}) <-chan os.Signal {
	passed := make(chan os.Signal, cap(signals))
	// This state survives a panic in the loop: otherwise signals would no longer reach
	// the process, and it would never exit.
	var late <-chan time.Time
	code := command.ExitFailure
	begun := e.begun
	stopSignals := 0
	var granted time.Duration
	begin := func() {
		grace := e.grace()
		extended := grace > granted && stopSignals < 2 // by a reload that was in progress at the signal
		if late == nil || extended {
			granted = grace
			late = time.After(grace + exitMargin - finalLogTimeout)
		}
	}
	exitDeadlineGuard.GoLoop(context.Background(), func() {
		for {
			select {
			case <-begun:
				begun = nil
				begin()
			case <-done:
				if late == nil {
					return
				}
				done = nil
			case <-late:
				e.force(code)
				return
			case s := <-signals:
				if e.ends(s) {
					switch stopSignals++; stopSignals {
					case 1:
						begin()
					case 2: // leave a moment for an orderly exit
						late = time.After(finalLogTimeout)
						code = command.InterruptedError{Signal: s}.Code()
					}
				}
				select {
				case passed <- s:
				default: // dropped, as os/signal does
				}
			}
		}
	})
	return passed
}

// force exits the process. It first logs what the goroutines were doing, unless the log
// blocks.
func (e *exitWatchdog) force(code int) {
	written := make(chan struct{})
	finalLogGuard.Go(func() {
		e.log.Error("kuberelay did not stop in time: forcing it to exit",
			zap.String("goroutines", stall.Stacks(maxStackBytes)))
	}, func() { close(written) })
	select {
	case <-written:
	case <-time.After(finalLogTimeout):
	}
	e.exit(code)
}
