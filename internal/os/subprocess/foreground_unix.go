//go:build unix

package subprocess

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"slices"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// Signals returns the signals that the caller of [Foreground] has to catch. Job control signals and SIGWINCH
// are not among them: the terminal sends them to the whole process group.
func Signals() []os.Signal {
	return []os.Signal{syscall.SIGINT, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGHUP, syscall.SIGUSR1, syscall.SIGUSR2}
}

// Shell returns the user's shell.
func Shell() string { return cmp.Or(os.Getenv("SHELL"), "/bin/sh") }

// Interrupt ends this process by SIGINT, which it must neither catch nor ignore. After Ctrl-C, a
// shell stops a script or a loop only if the command has died of that signal.
func Interrupt() {
	if os.Getpid() != 1 && syscall.Kill(os.Getpid(), syscall.SIGINT) == nil { // PID 1 cannot die of it
		time.Sleep(time.Second) // another thread may get the signal
	}
}

// passSignals sends the command those signals that it has not received itself, until ctx ends.
func passSignals(ctx context.Context, command *os.Process, signals <-chan os.Signal) {
	w := new(witness)
	w.start()
	defer w.stop()
	for {
		select {
		case <-ctx.Done():
			return
		case s := <-signals:
			if !w.sawSignal(s) || leftGroup(command) {
				_ = command.Signal(s) // the command may have just ended
			}
		}
	}
}

func leftGroup(command *os.Process) bool {
	theirs, err := unix.Getpgid(command.Pid)
	ours, _ := unix.Getpgid(0) // this process exists
	return err == nil && theirs != ours
}

func inBackground(terminal *os.File) bool {
	group, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP)
	ours, _ := unix.Getpgid(0) // this process exists
	return err == nil && group != ours
}

// A witness shows whether a signal was sent to the whole process group or to this process alone,
// which package os/signal does not say. The witness is a cat process in the group. A signal for the
// group kills it, so it echoes a byte only if there was none.
type witness struct {
	cat     *exec.Cmd // nil if it could not be started
	in, out *os.File
	seen    []os.Signal // signals that killed a witness, and that this process has yet to handle
}

// witnessTimeout bounds the wait for a witness that is suspended.
const witnessTimeout = time.Second

func (w *witness) start() {
	w.cat = nil
	stdin, in, err := os.Pipe()
	if err != nil {
		return
	}
	defer stdin.Close()
	out, stdout, err := os.Pipe()
	if err != nil {
		in.Close()
		return
	}
	defer stdout.Close()
	cat := exec.CommandContext(context.Background(), "cat", "-u") // ends with its input, also if this process is killed
	cat.Stdin = stdin
	cat.Stdout = stdout
	cat.Dir = "/"
	w.in = in
	w.out = out
	if cat.Start() == nil {
		w.cat = cat
	}
}

func (w *witness) stop() {
	w.in.Close()
	w.out.Close()
	if w.cat != nil {
		_ = w.cat.Process.Kill() // it may be dead already
		_ = w.cat.Wait()
	}
}

// sawSignal reports whether the signal that has just arrived was sent to the whole group. Without a witness,
// it assumes so for SIGINT and SIGQUIT, which come from the keyboard.
func (w *witness) sawSignal(s os.Signal) bool {
	if w.cat == nil {
		return s == syscall.SIGINT || s == syscall.SIGQUIT
	}
	echo := []byte{'\n'}
	_, _ = w.in.Write(echo) // if the witness is dead, the read says so
	_ = w.out.SetReadDeadline(time.Now().Add(witnessTimeout))
	if _, err := w.out.Read(echo); err != nil {
		w.stop()
		if status, ok := w.cat.ProcessState.Sys().(syscall.WaitStatus); ok && status.Signaled() {
			w.seen = append(w.seen, status.Signal()) // signals that arrive together are handled in any order
		}
		w.start()
	}
	i := slices.Index(w.seen, s)
	if i >= 0 {
		w.seen = slices.Delete(w.seen, i, i+1)
	}
	return i >= 0
}
