//go:build unix

package audit

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// standardOutput returns a descriptor of its own for standard output. If nobody reads that any
// more, a write to it fails, whereas Go would end the process for a write to descriptor 1.
func standardOutput() (io.WriteCloser, error) {
	fd, err := unix.FcntlInt(os.Stdout.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return nil, os.NewSyscallError("duplicate standard output", err)
	}
	return os.NewFile(uintptr(fd), "standard output"), nil
}
