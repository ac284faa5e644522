package portforward

import (
	"net"

	"golang.org/x/sys/unix"
)

// resetKeepsData is true where a client can read all data that was sent before a reset.
const resetKeepsData = true

// unsent returns how many bytes the peer has not acknowledged, and 0 if the connection has ended.
func unsent(conn *net.TCPConn) (n int) {
	if raw, err := conn.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) {
			if _, err := unix.Getpeername(int(fd)); err == nil { // the count stays after a reset
				n, _ = unix.IoctlGetInt(int(fd), unix.SIOCOUTQ)
			}
		})
	}
	return n
}
