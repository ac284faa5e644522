//go:build unix

package audit

import (
	"io"
	"os"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
)

// standardOutput returns a duplicate of the standard output descriptor. On a broken pipe, a write to
// the duplicate returns an error, whereas a write to descriptor 1 would make Go exit the process.
func standardOutput() (io.WriteCloser, error) {
	fd, err := unix.FcntlInt(os.Stdout.Fd(), unix.F_DUPFD_CLOEXEC, 3)
	if err != nil {
		return nil, os.NewSyscallError("duplicate standard output", err)
	}
	return duplicateOutput{os.NewFile(uintptr(fd), "standard output"), sigpipe.KeepFatal()}, nil
}

// duplicateOutput keeps SIGPIPE fatal while it is open. A pipe cannot be reopened, so a process that has lost
// the collector of both its logs would otherwise serve without any record. Instead, its next write to standard
// error ends it, so that a supervisor can restart it together with the collector.
type duplicateOutput struct {
	*os.File
	keepFatal *sigpipe.Hold
}

func (o duplicateOutput) Close() error {
	defer o.keepFatal.Release()
	return o.File.Close()
}
