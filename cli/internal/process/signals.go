package process

import (
	"os"
	"os/signal"
	"syscall"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// HoldReloads catches SIGHUP, which would otherwise end a process that has not called [command.Notify] yet. release
// stops that, and reports whether one has arrived since the last call.
func HoldReloads() (release func() (arrived bool)) {
	c := make(chan os.Signal, 1)
	signal.Notify(c, syscall.SIGHUP)
	return func() bool {
		signal.Stop(c)
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
}

var abortGuard = guard.At("abort")

// abortQuietly makes the process exit on SIGABRT, which systemd's watchdog sends, without
// the Go runtime's list of all goroutines: that is some ten lines for each connection, and
// the log already has a summary. undo restores the default.
func abortQuietly() (undo func()) {
	c := make(chan os.Signal, 1)
	over := make(chan struct{})
	signal.Notify(c, syscall.SIGABRT)
	wait := func() {
		select {
		case s := <-c:
			os.Exit(command.InterruptedError{Signal: s}.Code())
		case <-over:
		}
	}
	abortGuard.Go(wait, wait) // after a panic, SIGABRT must still end the process
	return func() {
		signal.Stop(c)
		close(over)
	}
}
