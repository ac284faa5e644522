package peercred

import (
	"errors"
	"fmt"
	"net/netip"
	"os"

	"golang.org/x/sys/unix"
)

// checkSocket implements [Check] for the listening socket fd.
func checkSocket(fd int) error {
	if uid := uint32(os.Geteuid()); unmapped(uid) {
		return errors.New(whyUnmapped(uid))
	}
	sockname, err := unix.Getsockname(fd)
	if err != nil {
		return fmt.Errorf("the listener's address: %w", err)
	}
	local, isIP := addrPort(sockname)
	if !isIP {
		return nil // SO_PEERCRED needs nothing else
	}
	if _, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE); err != nil {
		return fmt.Errorf("SO_COOKIE: %w", err)
	}
	unconnected := netip.IPv6Unspecified()
	if local.Addr().Is4() {
		unconnected = netip.IPv4Unspecified()
	}
	if _, err := kernel.find(local, netip.AddrPortFrom(unconnected, 0)); err != nil {
		return fmt.Errorf("the listener's socket: %w", err)
	}
	return nil
}
