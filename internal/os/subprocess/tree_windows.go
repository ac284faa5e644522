package subprocess

import (
	"fmt"
	"os"
	"os/exec"

	"golang.org/x/sys/windows"
)

// tree is a command with its descendants, which inherit its job object.
type tree struct {
	command *os.Process
	job     windows.Handle
	noJob   error // why the command is not in the job
}

func startTree(cmd *exec.Cmd, _ string) (*tree, error) {
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	t := &tree{command: cmd.Process}
	t.noJob = t.joinJob()
	return t, nil
}

func (t *tree) joinJob() (err error) {
	if t.job, err = windows.CreateJobObject(nil, nil); err != nil {
		return err
	}
	if failed := t.command.WithHandle(func(h uintptr) { err = windows.AssignProcessToJobObject(t.job, windows.Handle(h)) }); failed != nil {
		return failed
	}
	return err
}

func (t *tree) release() {
	_ = windows.CloseHandle(t.job) // the processes keep running
}

// kill kills the processes. The error says that some may keep running.
func (t *tree) kill() error {
	err := t.noJob
	if err == nil {
		err = windows.TerminateJobObject(t.job, 1)
	}
	if err != nil {
		_ = t.command.Kill() // it may have ended
		return fmt.Errorf("cannot kill the command's child processes, so stop them yourself: %w", err)
	}
	return nil
}
