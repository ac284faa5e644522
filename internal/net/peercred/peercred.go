package peercred

import (
	"fmt"
	"net"
	"net/netip"
	"syscall"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// Peer is what the kernel reports about the process at the other end of a
// connection. It is a plain value: determine it once, when the connection is
// accepted, and keep it.
type Peer struct {
	// UID is the peer's effective user ID, as this process's user namespace
	// numbers it. It means something only if Known.
	UID uint32
	// Known is whether UID is the peer's. Draw no conclusions from an unknown
	// peer, least of all that it is root or on another machine.
	Known bool
	// Why is the reason why the peer is unknown. Empty if Known.
	Why string
	// Unix means that the connection uses a Unix socket.
	Unix bool
	// Loopback means that the connection is TCP and, by its addresses, comes
	// from this machine: one of them is a loopback address, or both are the
	// same address.
	Loopback bool
}

// Of returns the peer of c, an accepted connection. Connections with a NetConn
// method, such as TLS ones, are unwrapped. The addresses are the socket's own,
// whatever c's methods return.
//
// It takes some microseconds and waits at most a tenth of a second for the
// kernel. It does not fail: a peer that cannot be determined is unknown. Safe
// for concurrent use.
func Of(c net.Conn) Peer {
	c = rawio.Unwrap(c)
	s, ok := c.(syscall.Conn)
	if !ok {
		return Peer{Why: fmt.Sprintf("a connection of type %T has no socket to ask the kernel about", c)}
	}
	raw, err := s.SyscallConn()
	if err != nil {
		return Peer{Why: fmt.Sprintf("the connection's socket: %v", err)}
	}
	var p Peer
	if err := raw.Control(func(fd uintptr) { p = ofConn(c, int(fd)) }); err != nil {
		return Peer{Why: fmt.Sprintf("the connection's socket: %v", err)}
	}
	p.Loopback = p.Loopback || acceptedOnLoopback(c)
	return p
}

// acceptedOnLoopback judges by the addresses that c had when it was accepted. After a reset, the kernel no longer
// reports the peer's address, although what the peer has sent can still be read.
func acceptedOnLoopback(c net.Conn) bool {
	ours, _ := c.LocalAddr().(*net.TCPAddr)
	theirs, _ := c.RemoteAddr().(*net.TCPAddr)
	if ours == nil || theirs == nil {
		return false
	}
	return loopback(ours.AddrPort().Addr().Unmap(), theirs.AddrPort().Addr().Unmap())
}

// loopback reports whether a connection between two addresses must be local. The kernel drops incoming
// packets that carry a loopback address, or the receiver's own address as their source. Two different
// addresses of this machine are not enough: one may be a virtual IP that has moved to another machine. Its
// stale sockets may remain here, while a process over there reuses their ports.
func loopback(ours, theirs netip.Addr) bool {
	return ours.IsLoopback() || theirs.IsLoopback() || ours == theirs
}
