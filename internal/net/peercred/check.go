package peercred

import (
	"fmt"
	"net"
	"syscall"
)

// Check returns an error if [Of] cannot recognize this process's own user on the local connections of a listener.
// That is so on other systems than Linux, in a sandbox without netlink, and for the user nobody.
//
// It asks the kernel for the listening socket itself. A trial connection could be made to fail by another user, or
// by a firewall.
func Check(l net.Listener) error {
	s, ok := l.(syscall.Conn)
	if !ok {
		return fmt.Errorf("a listener of type %T has no socket to ask the kernel about", l)
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return err
	}
	var unusable error
	if err := raw.Control(func(fd uintptr) { unusable = checkSocket(int(fd)) }); err != nil {
		return err
	}
	return unusable
}
