package command

import (
	"context"
	"os"
	"os/signal"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Notify delivers the signals that stop the program, and SIGHUP. Unless SIGHUP reloads,
// it stops the program as well: like kubectl proxy, a proxy must not outlive its
// terminal. Under nohup, SIGHUP stays ignored.
func Notify(reloads bool) (signals <-chan os.Signal, stop func()) {
	c := make(chan os.Signal, 2)
	signal.Notify(c, os.Interrupt, syscall.SIGTERM)
	if reloads || !signal.Ignored(syscall.SIGHUP) {
		signal.Notify(c, syscall.SIGHUP)
	}
	return c, func() { signal.Stop(c) }
}

var statusSignalGuard = guard.At("status signal")

// UntilSignal returns a context that ends with the first signal, and a function that
// releases its resources.
func UntilSignal(parent context.Context) (context.Context, func()) {
	signals, stop := Notify(false)
	ctx, cancel := context.WithCancel(parent)
	statusSignalGuard.Go(func() {
		select {
		case <-signals:
		case <-ctx.Done():
		}
	}, cancel)
	return ctx, func() { cancel(); stop() }
}

// RollBackOnSignal is [UntilSignal] for a command that rolls its changes back after an error. It also makes
// a closed output such an error.
func RollBackOnSignal(parent context.Context) (context.Context, func()) {
	catch := sigpipe.Catch()
	ctx, stop := UntilSignal(parent)
	return ctx, func() {
		stop()
		catch.Release()
	}
}

// Ended reports whether the command was interrupted.
func Ended(ctx context.Context) bool { return ctx.Err() != nil }
