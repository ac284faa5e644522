package listen

import (
	"context"
	"errors"
	"net"
	"syscall"

	"golang.org/x/sys/unix"
)

// listenTCP opens a TCP socket, even if the address overlaps with a socket in replaced, as 0.0.0.0:8443 does
// with 127.0.0.1:8443.
//
// Linux allows such an overlap only between sockets that have SO_REUSEPORT. The option is set for
// the duration of the bind, so the old sockets go on serving until the caller closes them, and
// are unharmed if the caller gives up. Any other socket on the address is still a conflict.
func listenTCP(ctx context.Context, config net.ListenConfig, address string, replaced []net.Listener) (net.Listener, error) {
	l, err := config.Listen(ctx, "tcp", address)
	if len(replaced) == 0 || !errors.Is(err, syscall.EADDRINUSE) {
		return l, err
	}
	sharePorts(1, replaced...)
	defer sharePorts(0, replaced...)
	control := config.Control
	config.Control = func(network, address string, c syscall.RawConn) error {
		setReusePort(c, 1)
		if control == nil {
			return nil
		}
		return control(network, address, c)
	}
	if l, err = config.Listen(ctx, "tcp", address); err == nil {
		sharePorts(0, l)
	}
	return l, err
}

func sharePorts(on int, sockets ...net.Listener) {
	for _, l := range sockets {
		if tcp, ok := l.(*net.TCPListener); ok {
			if c, err := tcp.SyscallConn(); err == nil {
				setReusePort(c, on)
			}
		}
	}
}

// setReusePort returns no error: if the option cannot be set, the bind reports the conflict.
func setReusePort(c syscall.RawConn, on int) {
	_ = c.Control(func(fd uintptr) { _ = unix.SetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_REUSEPORT, on) })
}
