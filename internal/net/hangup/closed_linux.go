package hangup

import (
	"net"
	"syscall"
	"unsafe"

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
			// The call does not block. Unlike unix.Poll, a raw one does not wake the scheduler's monitor thread.
			polled := unix.PollFd{Fd: int32(fd), Events: unix.POLLRDHUP}
			var noWait unix.Timespec
			n, _, errno := unix.RawSyscall6(unix.SYS_PPOLL, uintptr(unsafe.Pointer(&polled)), 1, uintptr(unsafe.Pointer(&noWait)), 0, 0, 0)
			happened = errno == 0 && n > 0 // after an error, nothing is known
		})
	}
	return happened || err != nil
}
