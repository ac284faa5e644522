package hangup

import (
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// Happened reports whether the peer has closed c or its sending half, or c is broken, even if there
// are unread bytes. It does not wait. The result is false if c is not a socket.
func Happened(c net.Conn) (happened bool) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := socket.SyscallConn()
	if err == nil {
		err = raw.Control(func(fd uintptr) {
			n, _ := unix.Poll([]unix.PollFd{{Fd: int32(fd), Events: unix.POLLRDHUP}}, 0) // after an error, nothing is known
			happened = n > 0
		})
	}
	return happened || err != nil
}
