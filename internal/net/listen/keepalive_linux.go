package listen

import (
	"cmp"
	"net"
	"syscall"
	"time"

	"golang.org/x/sys/unix"
)

// The defaults of package net.
const (
	keepAlivePeriod = 15 * time.Second
	keepAliveProbes = 9
)

// setKeepAlive makes accepted connections send keep-alive probes; see [Options.KeepAlive]. On Linux, they inherit the
// options of the listening socket. Package net would set them again on each connection, with four system calls.
func setKeepAlive(config *net.ListenConfig, period time.Duration) {
	config.KeepAlive = -1
	if period < 0 {
		return
	}
	seconds := int((cmp.Or(period, keepAlivePeriod) + time.Second - 1) / time.Second)
	config.Control = func(_, _ string, c syscall.RawConn) error {
		return c.Control(func(fd uintptr) {
			// As in package net, a system that lacks an option still gets its listener.
			_ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_KEEPALIVE, 1)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPIDLE, seconds)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPINTVL, seconds)
			_ = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_KEEPCNT, keepAliveProbes)
		})
	}
}
