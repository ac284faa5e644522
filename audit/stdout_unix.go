//go:build unix

package audit

import (
	"io"
	"os"

	"golang.org/x/sys/unix"
)

// standardOutput returns a duplicate of the standard output descriptor. On a broken pipe, a write to
// the duplicate returns an error, whereas a write to descriptor 1 would make Go exit the process.
func standardOutput() (io.WriteCloser, error) {
	fd, err := unix.FcntlInt(os.Stdout.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return nil, os.NewSyscallError("duplicate standard output", err)
	}
	return os.NewFile(uintptr(fd), "standard output"), nil
}
