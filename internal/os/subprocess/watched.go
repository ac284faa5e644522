package subprocess

import (
	"context"
	"errors"
	"os"
	"os/exec"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var watchGuard = guard.At("watch of a command")

// ForegroundWatched is [Foreground] for a command that may have to be stopped. watch runs beside the command, and
// its context ends after the command has. If watch returns an error, the command and its descendants are killed, and
// that error is returned with the exit code 1. They get no signal that they could handle, so no cleanup of theirs runs.
//
// marker is a NAME=VALUE entry of the command's environment that no other process has. It identifies the descendants
// whose parents have ended. On Unix, those that have also started a session of their own keep running.
func ForegroundWatched(cmd *exec.Cmd, signals <-chan os.Signal, marker string, watch func(context.Context) error) (Exit, error) {
	tree, err := startTree(cmd, marker)
	if err != nil {
		return Exit{Code: StartFailure(err)}, err
	}
	defer tree.release()

	ctx, cancel := context.WithCancel(context.Background())
	stopped := make(chan error, 1)
	why := guard.ErrPanicked // a command must not continue unwatched
	watchGuard.Go(func() { why = watch(ctx) }, func() {
		if why != nil {
			why = errors.Join(why, tree.kill())
		}
	}, func() { stopped <- why })

	exit, err := wait(cmd, signals)
	cancel()
	if why := <-stopped; why != nil {
		return Exit{Code: 1}, why
	}
	return exit, err
}
