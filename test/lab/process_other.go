//go:build unix && !linux

package lab

import "syscall"

func childAttributes() *syscall.SysProcAttr {
	return &syscall.SysProcAttr{Setpgid: true}
}

// modest does nothing: here, a child has no share of the cores of its own.
func modest(int) {}

// frozen need not check here: on these systems, the signal is delivered before
// kill(2) returns.
func frozen(int) (bool, error) { return true, nil }
