// Package sigpipe decides whether the process survives the reader of its standard output or standard error.
//
// By default, Go ends a process with SIGPIPE when it writes to one of these and the pipe is broken, even if the
// signal was ignored at the start. That suits a command that only prints.
package sigpipe

import (
	"os"
	"os/signal"
	"sync"
	"sync/atomic"
	"syscall"
)

var (
	// caught is never read. The signal is caught instead of ignored, because child processes would inherit the latter.
	caught = make(chan os.Signal, 1)

	mu              sync.Mutex
	catching, fatal int // the holds of Catch and KeepFatal; guarded by mu
)

// Hold is one call of [Catch] or [KeepFatal], which applies until it is released.
type Hold struct {
	count    *int
	released atomic.Bool
}

// Catch makes a write to a broken pipe return an error. The commands proxy, run, forward and serve call it so
// that they continue when the reader of their log ends, as in 2>&1 | head. Their log lines are lost from then
// on.
func Catch() *Hold { return newHold(&catching) }

// KeepFatal overrides [Catch].
func KeepFatal() *Hold { return newHold(&fatal) }

func newHold(count *int) *Hold {
	add(count, 1)
	return &Hold{count: count}
}

// Release ends the hold. Further calls do nothing.
func (h *Hold) Release() {
	if !h.released.Swap(true) {
		add(h.count, -1)
	}
}

func add(count *int, delta int) {
	mu.Lock()
	defer mu.Unlock()
	*count += delta
	if catching > 0 && fatal == 0 {
		signal.Notify(caught, syscall.SIGPIPE)
	} else {
		signal.Stop(caught)
	}
}
