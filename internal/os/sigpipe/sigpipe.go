// Package sigpipe decides whether the process survives the reader of its standard output or standard error.
//
// By default, Go ends a process with SIGPIPE when it writes to one of these and the pipe is broken, even if the
// signal was ignored at the start. That suits a command that only prints.
package sigpipe

import (
	"os"
	"os/signal"
	"sync"
	"syscall"
)

var (
	// caught is never read. The signal is caught instead of ignored, because child processes would inherit the latter.
	caught = make(chan os.Signal, 1)

	mu              sync.Mutex
	catching, fatal int // the calls of Catch and KeepFatal that have not been undone; guarded by mu
)

// Catch makes a write to a broken pipe return an error, until undo is called.
func Catch() (undo func()) { return hold(&catching) }

// KeepFatal overrides [Catch], until undo is called.
func KeepFatal() (undo func()) { return hold(&fatal) }

func hold(calls *int) (undo func()) {
	add(calls, 1)
	return sync.OnceFunc(func() { add(calls, -1) })
}

func add(calls *int, delta int) {
	mu.Lock()
	defer mu.Unlock()
	*calls += delta
	if catching > 0 && fatal == 0 {
		signal.Notify(caught, syscall.SIGPIPE)
	} else {
		signal.Stop(caught)
	}
}
