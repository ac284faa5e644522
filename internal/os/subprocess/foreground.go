package subprocess

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// The exit codes of a POSIX shell for a command that it cannot start. For a command that a signal has killed,
// the code is exitSignal plus the signal's number.
const (
	ExitNotExecutable = 126
	ExitNotFound      = 127
	exitSignal        = 128
)

// Exit says how a command has ended.
type Exit struct {
	// Code is what a shell would report.
	Code int
	// Interrupted is true if SIGINT has killed the command.
	Interrupted bool
}

// StartFailure returns the exit code for an error of [exec.LookPath] or [exec.Cmd.Start].
func StartFailure(err error) int {
	if errors.Is(err, exec.ErrNotFound) || errors.Is(err, exec.ErrDot) || errors.Is(err, fs.ErrNotExist) {
		return ExitNotFound
	}
	return ExitNotExecutable
}

var signalGuard = guard.At("signals for a command")

// foreground is the command of [Foreground] while it runs. A process has only one terminal.
var foreground atomic.Pointer[os.Process]

// Foreground runs a command as if a shell had started it in the place of this process. The command
// stays in this process group, so that the terminal, pipelines and job control work as usual.
//
// signals delivers the [Signals] that this process catches. The command gets each of them once: a
// signal is passed on unless the command has received it too, as after Ctrl-C.
//
// The error says that the command could not be started.
func Foreground(cmd *exec.Cmd, signals <-chan os.Signal) (Exit, error) {
	if err := cmd.Start(); err != nil {
		return Exit{Code: StartFailure(err)}, err
	}
	return wait(cmd, signals)
}

// wait passes signals to a started command until it ends.
func wait(cmd *exec.Cmd, signals <-chan os.Signal) (Exit, error) {
	foreground.Store(cmd.Process)
	defer foreground.Store(nil)
	ctx, cancel := context.WithCancel(context.Background())
	var passing sync.WaitGroup
	defer passing.Wait()
	defer cancel()
	signalGuard.GoLoopIn(ctx, &passing, func() { passSignals(ctx, cmd.Process, signals) })

	if err := cmd.Wait(); cmd.ProcessState == nil {
		return Exit{Code: 1}, err
	}
	if status, ok := cmd.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
		return Exit{Code: exitSignal + int(status.Signal()), Interrupted: status.Signal() == syscall.SIGINT}, nil
	}
	return Exit{Code: cmd.ProcessState.ExitCode()}, nil
}

// TerminalTaken reports whether the command of [Foreground] has left this process group, as an
// interactive shell does. Another process of the group that then read from the terminal would
// suspend the whole group.
func TerminalTaken() bool {
	command := foreground.Load()
	return command != nil && leftGroup(command)
}

// InBackground reports whether this process is a background job of a terminal, so that nobody expects its messages
// there. It is not while the command of [Foreground] has taken the terminal.
func InBackground(terminal *os.File) bool { return inBackground(terminal) && !TerminalTaken() }
