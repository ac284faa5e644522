package connlimit

import (
	"fmt"
	"net"
	"net/netip"
)

// Peer is the client whose connections are counted together. The zero value is
// an unknown local process.
type Peer struct {
	network netip.Prefix // of a peer that is identified by its address
	uid     uint32       // of a peer that is identified by its user
	hasUID  bool         // whether uid is set
}

// User is a user of this machine.
func User(uid uint32) Peer { return Peer{uid: uid, hasUID: true} }

// Host is the host at an IPv4 address, or the /64 network of an IPv6 address, since a single host can have a
// whole /64.
func Host(a net.Addr) Peer {
	tcp, ok := a.(*net.TCPAddr)
	if !ok {
		return Peer{}
	}
	ip := tcp.AddrPort().Addr().Unmap().WithZone("")
	bits := ip.BitLen()
	if ip.Is6() && !ip.IsLoopback() {
		bits = 64
	}
	network, _ := ip.Prefix(bits) // an invalid address yields an invalid prefix
	return Peer{network: network}
}

// String names the peer, for the log.
func (p Peer) String() string {
	switch {
	case p.hasUID:
		return fmt.Sprintf("uid %d", p.uid)
	case !p.network.IsValid():
		return "a local process"
	case p.network.IsSingleIP():
		return p.network.Addr().String()
	}
	return p.network.String()
}
