package peercred

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"strconv"
	"strings"
	"sync"

	"golang.org/x/sys/unix"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// ofConn returns the peer of c, whose socket is fd. Package net has already asked the kernel for the addresses of its
// own connections. To ask again would take four more system calls, a third of the lookup's time.
func ofConn(c net.Conn, fd int) Peer {
	if tcp, ok := c.(*net.TCPConn); ok {
		ours, _ := tcp.LocalAddr().(*net.TCPAddr)
		theirs, _ := tcp.RemoteAddr().(*net.TCPAddr)
		if ours != nil && theirs != nil {
			return between(fd, kernelForm(ours), kernelForm(theirs), &kernel)
		}
	}
	return ofSocket(fd)
}

// kernelForm returns an address as [addrPort] does.
func kernelForm(a *net.TCPAddr) netip.AddrPort {
	return netip.AddrPortFrom(a.AddrPort().Addr().Unmap().WithZone(""), uint16(a.Port))
}

// ofSocket returns the peer of the connected socket fd.
func ofSocket(fd int) Peer {
	sockname, err := unix.Getsockname(fd)
	if err != nil {
		return Peer{Why: fmt.Sprintf("the address of our end: %v", err)}
	}
	if _, ok := sockname.(*unix.SockaddrUnix); ok {
		return ofUnix(fd)
	}
	return ofTCP(fd, sockname, &kernel)
}

func ofUnix(fd int) Peer {
	p := Peer{Unix: true}
	cred, err := unix.GetsockoptUcred(fd, unix.SOL_SOCKET, unix.SO_PEERCRED)
	switch {
	case err != nil:
		p.Why = fmt.Sprintf("SO_PEERCRED: %v", err)
	case unmapped(cred.Uid):
		p.Why = whyUnmapped(cred.Uid)
	default:
		p.UID = cred.Uid
		p.Known = true
	}
	return p
}

func ofTCP(fd int, sockname unix.Sockaddr, d *diag) Peer {
	peername, err := unix.Getpeername(fd)
	if err != nil {
		return Peer{Why: fmt.Sprintf("the address of the client's end: %v (it has closed the connection)", err)}
	}
	ours, ok1 := addrPort(sockname)
	theirs, ok2 := addrPort(peername)
	if !ok1 || !ok2 {
		return Peer{Why: "the connection is neither a Unix socket nor TCP"}
	}
	return between(fd, ours, theirs, d)
}

// between returns the peer of the socket fd, which has these addresses.
func between(fd int, ours, theirs netip.AddrPort, d *diag) Peer {
	p := Peer{Loopback: loopback(ours.Addr(), theirs.Addr())}
	if !p.Loopback {
		p.Why = "the connection may come from another machine: it is not between this machine's loopback addresses"
		return p
	}
	cookie, err := unix.GetsockoptUint64(fd, unix.SOL_SOCKET, unix.SO_COOKIE)
	if err != nil {
		p.Why = fmt.Sprintf("SO_COOKIE: %v", err)
		return p
	}
	uid, err := d.owner(ours, theirs, cookie)
	if err != nil {
		p.Why = cmp.Or(whyNotTCP(fd), err.Error())
		return p
	}
	p.UID = uid
	p.Known = true
	return p
}

// whyNotTCP returns "" for a TCP socket. It only explains a failed lookup: the kernel is asked for TCP sockets, and
// none of them has the cookie of another protocol's socket, not even a subflow of multipath TCP.
func whyNotTCP(fd int) string {
	switch protocol, err := unix.GetsockoptInt(fd, unix.SOL_SOCKET, unix.SO_PROTOCOL); {
	case err != nil || protocol == unix.IPPROTO_TCP:
		return ""
	case protocol == unix.IPPROTO_MPTCP:
		return "the connection is multipath TCP, which outlives the socket that it began with"
	default:
		return fmt.Sprintf("the connection is of IP protocol %d, not TCP", protocol)
	}
}

// addrPort returns an IP socket's address. It unmaps the address of an IPv4 client of a dual-stack listener,
// so that the result matches the client's own socket.
func addrPort(a unix.Sockaddr) (netip.AddrPort, bool) {
	switch a := a.(type) {
	case *unix.SockaddrInet4:
		return netip.AddrPortFrom(netip.AddrFrom4(a.Addr), uint16(a.Port)), true
	case *unix.SockaddrInet6:
		return netip.AddrPortFrom(netip.AddrFrom16(a.Addr).Unmap(), uint16(a.Port)), true
	}
	return netip.AddrPort{}, false
}

// The uid by which the kernel reports users that this process's user namespace
// does not map: overflowUID unless an administrator has chosen another. It may
// also be the ID of a real user (nobody), who is then unknown.
const overflowUID = 65534

var configuredOverflowUID = sync.OnceValue(func() uint32 {
	b, err := bounded.ReadFile("/proc/sys/kernel/overflowuid")
	if err != nil {
		return overflowUID
	}
	n, err := strconv.ParseUint(strings.TrimSpace(string(b)), 10, 32)
	if err != nil {
		return overflowUID
	}
	return uint32(n)
})

func unmapped(uid uint32) bool {
	return uid == overflowUID || uid == ^uint32(0) || uid == configuredOverflowUID()
}

func whyUnmapped(uid uint32) string {
	return fmt.Sprintf("uid %d stands for every user that this process's user namespace does not map, "+
		"and cannot be distinguished from nobody", uid)
}
