package peercred

import (
	"encoding/binary"
	"errors"
	"fmt"
	"net/netip"

	"golang.org/x/sys/unix"
)

// The wire format: struct nlmsghdr of linux/netlink.h, and after it struct inet_diag_req_v2 or struct
// inet_diag_msg of linux/inet_diag.h. Ports and addresses are in network order, all else in host order.
const (
	headerLen       = unix.SizeofNlMsghdr
	requestLen      = headerLen + 56
	diagResponseLen = 72
)

// loopbackIndex is LOOPBACK_IFINDEX of net/flow.h, which is the same in every network namespace.
const loopbackIndex = 1

// socket is a TCP socket, as the kernel describes it.
type socket struct {
	state         uint8 // a TCP state of linux/tcp_states.h
	local, remote netip.AddrPort
	cookie        uint64 // as returned by SO_COOKIE; unique since boot
	uid           uint32
	inode         uint32 // 0 if no process has it open
}

// putRequest writes the request for the one socket between two addresses.
func putRequest(b *[requestLen]byte, sequence uint32, local, remote netip.AddrPort) {
	clear(b[:])
	native := binary.NativeEndian
	native.PutUint32(b[0:], requestLen)
	native.PutUint16(b[4:], unix.SOCK_DIAG_BY_FAMILY)
	native.PutUint16(b[6:], unix.NLM_F_REQUEST) // NLM_F_DUMP would list every socket.
	native.PutUint32(b[8:], sequence)

	request := b[headerLen:]
	request[0] = unix.AF_INET6
	if local.Addr().Is4() {
		request[0] = unix.AF_INET
	}
	request[1] = unix.IPPROTO_TCP
	native.PutUint32(request[4:], ^uint32(0)) // any state
	binary.BigEndian.PutUint16(request[8:], local.Port())
	binary.BigEndian.PutUint16(request[10:], remote.Port())
	copy(request[12:28], local.Addr().AsSlice())
	copy(request[28:44], remote.Addr().AsSlice())
	native.PutUint32(request[44:], loopbackIndex) // finds a socket that is bound to that device, and one that is bound to none
	native.PutUint64(request[48:], ^uint64(0))    // INET_DIAG_NOCOOKIE: any cookie
}

// parseResponse parses the response to the request with the sequence number: exactly one message, which
// describes a socket. An errno of the kernel is returned as a [unix.Errno].
func parseResponse(b []byte, sequence uint32) (socket, error) {
	native := binary.NativeEndian
	if len(b) < headerLen {
		return socket{}, fmt.Errorf("a response of %d bytes is too short", len(b))
	}
	length := uint64(native.Uint32(b[0:]))
	kind := native.Uint16(b[4:])
	flags := native.Uint16(b[6:])
	switch {
	case length < headerLen || length > uint64(len(b)):
		return socket{}, fmt.Errorf("a response of %d bytes claims to have %d", len(b), length)
	case (length+unix.NLMSG_ALIGNTO-1)&^(unix.NLMSG_ALIGNTO-1) < uint64(len(b)), flags&unix.NLM_F_MULTI != 0:
		return socket{}, errors.New("more than one response")
	case native.Uint32(b[8:]) != sequence:
		return socket{}, errors.New("the response to another request")
	}
	b = b[headerLen:length]
	switch {
	case kind == unix.NLMSG_ERROR && len(b) >= 4:
		if errno := -int64(int32(native.Uint32(b))); errno > 0 {
			return socket{}, unix.Errno(errno)
		}
		return socket{}, errors.New("neither a socket nor an error")
	case kind != unix.SOCK_DIAG_BY_FAMILY:
		return socket{}, fmt.Errorf("a response of type %d", kind)
	case len(b) < diagResponseLen:
		return socket{}, fmt.Errorf("a socket's description of %d bytes is too short", len(b))
	}
	s := socket{
		state:  b[1],
		cookie: uint64(native.Uint32(b[44:])) | uint64(native.Uint32(b[48:]))<<32,
		uid:    native.Uint32(b[64:]),
		inode:  native.Uint32(b[68:]),
	}
	var local, remote netip.Addr
	switch b[0] {
	case unix.AF_INET:
		local = netip.AddrFrom4([4]byte(b[8:]))
		remote = netip.AddrFrom4([4]byte(b[24:]))
	case unix.AF_INET6:
		// The addresses may be IPv4-mapped: a socket that is found by its IPv4 addresses is reported with
		// the family that it was created with.
		local = netip.AddrFrom16([16]byte(b[8:])).Unmap()
		remote = netip.AddrFrom16([16]byte(b[24:])).Unmap()
	default:
		return socket{}, fmt.Errorf("a socket of address family %d", b[0])
	}
	s.local = netip.AddrPortFrom(local, binary.BigEndian.Uint16(b[4:]))
	s.remote = netip.AddrPortFrom(remote, binary.BigEndian.Uint16(b[6:]))
	return s, nil
}
