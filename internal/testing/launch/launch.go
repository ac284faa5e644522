// Package launch starts kuberelay and other programs for tests, waits until they serve, and
// stops them.
package launch

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"strings"
	"syscall"
	"time"
)

// Proxy begins the line in which kuberelay proxy, like kubectl proxy, prints its address.
const Proxy = "Starting to serve on "

// ErrAborted is returned by Stop if the process did not exit in time.
var ErrAborted = errors.New("the process did not exit in time after SIGTERM")

// Process is a program that has been started. Its methods may be called from any goroutine,
// and any number of times.
type Process struct {
	Cmd *exec.Cmd
	// Stdout and Stderr collect the output. Each stays empty if Cmd has its own writer for it.
	Stdout, Stderr *Output

	done chan struct{}
	err  error // of Cmd.Wait; set before done is closed
}

// Start starts cmd. The caller must not call cmd.Wait.
func Start(cmd *exec.Cmd) (*Process, error) { return StartWith((*exec.Cmd).Start, cmd) }

// StartWith is like Start, but calls start instead of cmd.Start.
func StartWith(start func(*exec.Cmd) error, cmd *exec.Cmd) (*Process, error) {
	done := make(chan struct{})
	p := &Process{Cmd: cmd, Stdout: newOutput(done), Stderr: newOutput(done), done: done}
	if cmd.Stdout == nil {
		cmd.Stdout = p.Stdout
	}
	if cmd.Stderr == nil {
		cmd.Stderr = p.Stderr
	}
	cmd.WaitDelay = 30 * time.Second // A child of the process may keep the pipes open.
	if err := start(cmd); err != nil {
		return nil, err
	}
	go func() {
		defer close(done)
		p.err = cmd.Wait()
	}()
	return p, nil
}

// Address waits for the first line of the standard output, which must begin with prefix,
// and returns the rest of that line.
func (p *Process) Address(ctx context.Context, prefix string) (string, error) {
	line, err := p.Stdout.Line(ctx, 0)
	if err != nil {
		return "", fmt.Errorf("wait for the line %q: %w", prefix, err)
	}
	address, found := strings.CutPrefix(line, prefix)
	if !found {
		return "", fmt.Errorf("the first line is %q, want %q and an address", line, prefix)
	}
	return address, nil
}

// Done is closed when the process has exited and all of its output has been written.
func (p *Process) Done() <-chan struct{} { return p.done }

// Wait waits until Done is closed, and returns the error of exec.Cmd.Wait.
func (p *Process) Wait() error {
	<-p.done
	return p.err
}

// Stop sends SIGTERM and returns the result of Wait. If the process does not exit within
// the limit, Stop aborts it and returns ErrAborted.
func (p *Process) Stop(limit time.Duration) error {
	if !p.signal(syscall.SIGTERM, limit) {
		p.Abort()
		return fmt.Errorf("%w (%v)", ErrAborted, limit)
	}
	return p.err
}

// Abort sends SIGQUIT, on which a Go program prints its goroutines and exits. It kills a
// process that is still running five seconds later.
func (p *Process) Abort() {
	if !p.signal(syscall.SIGQUIT, 5*time.Second) {
		_ = p.Cmd.Process.Kill()
		<-p.done
	}
}

// signal sends a signal, and reports whether the process exits within the limit.
func (p *Process) signal(s syscall.Signal, limit time.Duration) bool {
	_ = p.Cmd.Process.Signal(s) // The process may have exited already.
	select {
	case <-p.done:
		return true
	case <-time.After(limit):
		return false
	}
}
