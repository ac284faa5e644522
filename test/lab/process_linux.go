package lab

import (
	"bytes"
	"fmt"
	"os"
	"syscall"
)

// childAttributes give a child a session of its own, and with that its own share of the
// cores (sched(7), "The autogroup feature"). Otherwise, an API server that starts beside
// many busy tests takes minutes, during which their load goes on.
func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL}
}

// frozen reports whether SIGSTOP has taken effect on the process.
func frozen(pid int) (bool, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false, err
	}
	// The state follows the command name, which stands in parentheses and may
	// hold any character: proc_pid_stat(5).
	i := bytes.LastIndexByte(b, ')')
	if i < 0 || i+2 >= len(b) {
		return false, fmt.Errorf("/proc/%d/stat: no process state in %q", pid, b)
	}
	return b[i+2] == 'T', nil
}
