package cli

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// notify delivers the signals that stop the program, and SIGHUP. Unless SIGHUP reloads,
// it stops the program as well: like kubectl proxy, a proxy must not outlive its
// terminal. Under nohup, SIGHUP stays ignored.
func notify(reloads bool) (signals <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 2)
	signal.Notify(c, os.Interrupt, syscall.SIGTERM)
	if reloads || !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(c, syscall.SIGHUP)
	}
	return c, func() { signal.Stop(c) }
}

// holdReloads catches SIGHUP, which would otherwise end a process that has not called [notify] yet. release
// stops that, and reports whether one has arrived since the last call.
func holdReloads() (release func() (arrived bool)) {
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

var statusSignalGuard = guard.At("status signal")

// untilSignal returns a context that ends with the first signal, and a function that
// releases its resources.
func untilSignal(parent context.Context) (context.Context, func()) {
	signals, stop := notify(false)
	ctx, cancel := context.WithCancel(parent)
	statusSignalGuard.Go(func() {
		select {
		case <-signals:
		case <-ctx.Done():
		}
	}, cancel)
	return ctx, func() { cancel(); stop() }
}

// rollBackOnSignal is [untilSignal] for a command that rolls its changes back after an error. It also makes
// a closed output such an error.
func rollBackOnSignal(parent context.Context) (context.Context, func()) {
	catch := sigpipe.Catch()
	ctx, stop := untilSignal(parent)
	return ctx, func() {
		stop()
		catch.Release()
	}
}

// reload reports whether a signal reloads the configuration. Any other stops the program.
func (p *program) reload(s os.Signal) bool { return p.reloads && s == syscall.SIGHUP }

// interrupted says that a second signal cut the shutdown short.
type interrupted struct{ signal os.Signal }

func (i interrupted) Error() string { return i.signal.String() }

// code is the exit code that shells report for a process killed by the signal.
func (i interrupted) code() int {
	if n, ok := i.signal.(syscall.Signal); ok {
		return 128 + int(n)
	}
	return exitFailure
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
			os.Exit(interrupted{signal: s}.code())
		case <-over:
		}
	}
	abortGuard.Go(wait, wait) // after a panic, SIGABRT must still end the process
	return func() {
		signal.Stop(c)
		close(over)
	}
}
