//go:build unix

package rawio

import (
	"errors"
	"io"
	"net"
	"os"
	"syscall"
)

// Peek waits for the next byte of c's socket, until c's read deadline, and returns it without consuming it. The error
// is [errors.ErrUnsupported] if c is not a socket.
func Peek(c net.Conn) (byte, error) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return 0, errors.ErrUnsupported
	}
	raw, err := socket.SyscallConn()
	if err != nil {
		return 0, err
	}
	var next [1]byte
	var n int
	waited := raw.Read(func(fd uintptr) (done bool) {
		for err = syscall.EINTR; err == syscall.EINTR; {
			n, _, err = syscall.Recvfrom(int(fd), next[:], syscall.MSG_PEEK)
		}
		return err != syscall.EAGAIN
	})
	switch {
	case waited != nil:
		return 0, waited
	case err != nil:
		return 0, os.NewSyscallError("recvfrom", err)
	case n == 0:
		return 0, io.EOF
	}
	return next[0], nil
}
