//go:build unix

package subprocess

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// tree is a command with its descendants. Their process group does not identify them: it also has this process, and
// perhaps its caller, and an interactive shell starts further groups.
type tree struct {
	command *os.Process
	marker  string

	terminal *os.File
	screen   *os.File
	modes    *term.State // the terminal's, before the command; nil if the command does not have it to itself
}

// process is an entry of the system's process list.
type process struct {
	pid, parent int
	marked      bool // its environment has the marker
}

func startTree(cmd *exec.Cmd, marker string) (*tree, error) {
	t := &tree{marker: marker}
	in, _ := cmd.Stdin.(*os.File)
	out, _ := cmd.Stdout.(*os.File)
	if in != nil && out != nil && term.IsTerminal(int(out.Fd())) && !inBackground(in) {
		t.terminal, t.screen = in, out
		t.modes, _ = term.GetState(int(in.Fd())) // nil if the input is no terminal
	}
	err := cmd.Start()
	t.command = cmd.Process
	return t, err
}

func (*tree) release() {}

// kill kills the processes. The error names those that keep running.
func (t *tree) kill() error {
	members, err := t.suspend()
	groups := make([]int, 0, len(members))
	// Children go first: the death of a shell would continue its suspended jobs.
	for _, pid := range slices.Backward(members) {
		if group, err := unix.Getpgid(pid); err == nil {
			groups = append(groups, group)
		}
		if failed := syscall.Kill(pid, syscall.SIGKILL); failed != nil && !errors.Is(failed, syscall.ESRCH) {
			err = errors.Join(err, fmt.Errorf("cannot kill the command's process %d, so stop it yourself: %w", pid, failed))
		}
	}
	t.restoreTerminal(groups)
	return err
}

// suspend suspends the processes, so that none starts another or reacts to another's death. It returns them in
// the order in which they were found.
func (t *tree) suspend() (members []int, err error) {
	if err := t.command.Signal(syscall.SIGSTOP); !errors.Is(err, os.ErrProcessDone) {
		members = append(members, t.command.Pid)
	}
	for again := true; again; {
		all, err := listProcesses(t.marker)
		if err != nil {
			return members, fmt.Errorf("cannot find the command's child processes, so stop them yourself: %w", err)
		}
		again = false
		known := len(members)
		members = appendDescendants(members, all)
		for _, pid := range members[known:] {
			// It may have started a child since it was listed. One that cannot be suspended could do so forever.
			if syscall.Kill(pid, syscall.SIGSTOP) == nil {
				again = true
			}
		}
	}
	return members, nil
}

// inOurSession is false for a daemon such as tmux's server, which may work for other terminals by now.
func inOurSession(pid int) bool {
	ours, _ := unix.Getsid(0) // this process exists
	theirs, err := unix.Getsid(pid)
	return err == nil && theirs == ours
}

// appendDescendants appends the marked processes of this session, and all descendants of these and of the members.
func appendDescendants(members []int, all []process) []int {
	for known := -1; known < len(members); {
		known = len(members)
		for _, p := range all {
			if (p.marked && inOurSession(p.pid) || slices.Contains(members, p.parent)) && !slices.Contains(members, p.pid) {
				members = append(members, p.pid)
			}
		}
	}
	return members
}

// leaveFullScreen returns to the normal screen without moving the cursor, ends mouse reports, and shows the cursor.
//
// Source: https://invisible-island.net/xterm/ctlseqs/ctlseqs.html, DECRST and DECSET.
const leaveFullScreen = "\x1b[?1047;1000;1002;1003;1006l\x1b[?25h"

// restoreTerminal does what a killed shell or full-screen program could not. It leaves the terminal alone while the
// group of another job has it.
func (t *tree) restoreTerminal(killed []int) {
	if t.modes == nil {
		return
	}
	fd := int(t.terminal.Fd())
	ours, _ := unix.Getpgid(0) // this process exists
	owner, err := unix.IoctlGetInt(fd, unix.TIOCGPGRP)
	if err != nil {
		return
	}
	if owner != ours && (slices.Contains(killed, owner) || errors.Is(syscall.Kill(-owner, 0), syscall.ESRCH)) {
		// SIGTTOU would suspend this process for taking the terminal. A new child has that signal blocked.
		child := exec.CommandContext(context.Background(), "/bin/sh", "-c", ":")
		child.SysProcAttr = &syscall.SysProcAttr{Foreground: true, Pgid: ours, Ctty: fd}
		_ = child.Run() // the next check shows whether it has worked
	}
	if !inBackground(t.terminal) {
		// These fail only if the terminal is gone.
		_ = term.Restore(fd, t.modes)
		_, _ = t.screen.WriteString(leaveFullScreen)
	}
}
