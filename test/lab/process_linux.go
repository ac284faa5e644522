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

// modest cuts a child's share of the cores to a third, or three API servers that start
// together would starve all tests, which have one share among them.
func modest(pid int) {
	// The kernel may lack autogroups, and lets users change only ten a second.
	_ = os.WriteFile(fmt.Sprintf("/proc/%d/autogroup", pid), []byte("5"), 0o600)
}

// frozen reports whether SIGSTOP has taken effect on the process.
func frozen(pid int) (bool, error) {
	b, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		return false, err
	}
	// The state follows the command name, which stands in parentheses and may
	// hold any character: proc_pid_stat(5).
	_, state, _ := bytes.CutLast(b, []byte(") "))
	if len(state) == 0 {
		return false, fmt.Errorf("/proc/%d/stat: no process state in %q", pid, b)
	}
	return state[0] == 'T', nil
}
