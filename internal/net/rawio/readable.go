package rawio

import (
	"net"
	"syscall"
)

// Readable reports whether a read of c's socket would return at once, with data, an end or an error. It neither
// waits nor consumes data, ignores deadlines, and may be called during a read. The result is false if c is closed,
// or is not a socket.
func Readable(c net.Conn) (ready bool) {
	socket, ok := c.(syscall.Conn)
	if !ok {
		return false
	}
	if raw, err := socket.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { ready = readable(fd) }) // fails if c is closed
	}
	return ready
}
