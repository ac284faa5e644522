//go:build unix

package testenv

import (
	"os"
	"syscall"
)

// resetUmask sets the umask 022, also for the test binary, which root starts as other users.
func resetUmask() {
	syscall.Umask(0o022)
	if path, err := os.Executable(); err == nil {
		_ = os.Chmod(path, 0o755) // another user may have built it
	}
}
