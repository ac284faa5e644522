//go:build unix

package listen

import (
	"net"
	"os"

	"golang.org/x/sys/unix"
)

// fileListener is [net.FileListener], but never makes the socket blocking.
//
// FileListener calls f.Fd, which does that for a moment if f comes from a listener's File method. All duplicates
// of a socket share the mode. An Accept that begins in that moment waits in the kernel until a client connects,
// and its listener's Close waits with it. The Fd of a file from [os.NewFile] leaves the mode alone.
func fileListener(f *os.File) (net.Listener, error) {
	raw, err := f.SyscallConn()
	if err != nil {
		return nil, err
	}
	var fd int
	var dupErr error
	err = raw.Control(func(original uintptr) {
		fd, dupErr = unix.FcntlInt(original, unix.F_DUPFD_CLOEXEC, 0)
	})
	if err != nil {
		return nil, err
	}
	if dupErr != nil {
		return nil, &net.OpError{Op: "file", Net: "file+net", Err: os.NewSyscallError("fcntl", dupErr)} // as FileListener does
	}
	duplicate := os.NewFile(uintptr(fd), f.Name())
	defer duplicate.Close()
	return net.FileListener(duplicate)
}
