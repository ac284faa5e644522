package gossip

import (
	"context"
	"errors"
	"maps"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// lan is a network in memory, on which time can be virtual. All tests share it, each
// with addresses of its own.
var lan = &memory{nodes: map[netip.AddrPort]*socket{}, cuts: map[[2]netip.Addr]string{}}

type memory struct {
	mu    sync.Mutex
	nodes map[netip.AddrPort]*socket
	cuts  map[[2]netip.Addr]string // "" none, "udp", "all"
}

// cut separates each of as from each of bs for "udp" or "all", or connects them again
// with "".
func (l *memory) cut(how string, as, bs []*node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, a := range as {
		for _, b := range bs {
			l.cuts[[2]netip.Addr{a.ip, b.ip}] = how
			l.cuts[[2]netip.Addr{b.ip, a.ip}] = how
		}
	}
}

// alias makes a node reachable at a second address, until it is stopped.
func (l *memory) alias(address netip.AddrPort, n *node) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.nodes[address] = l.nodes[n.Addr()]
}

// reach returns the node at an address, and what is cut between it and from.
func (l *memory) reach(from netip.Addr, address string) (to *socket, cut string) {
	at := netip.MustParseAddrPort(address)
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.nodes[at], l.cuts[[2]netip.Addr{from, at.Addr()}]
}

// socket is a node's end of the network. It implements Network.
type socket struct {
	lan       *memory
	addresses transport.Addresses
	allowed   *transport.AllowList
	meter     transport.Meter
	packets   chan *memberlist.Packet
	streams   chan net.Conn

	mu   sync.Mutex
	sent [][]byte // guarded by mu: the first packets, as they were on the wire
}

func (l *memory) listen(_ context.Context, a transport.Addresses, allowed *transport.AllowList, m transport.Meter) (Network, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.Bind.Port() == 0 {
		a.Bind = netip.AddrPortFrom(a.Bind.Addr(), transport.DefaultPort)
		a.Advertise = a.Bind
	}
	if l.nodes[a.Advertise] != nil {
		return nil, &net.OpError{Op: "listen", Net: "tcp", Err: errors.New("address already in use")}
	}
	s := &socket{lan: l, addresses: a, allowed: allowed, meter: m, packets: make(chan *memberlist.Packet, 1024), streams: make(chan net.Conn, 64)}
	l.nodes[a.Advertise] = s
	return s, nil
}

func (s *socket) Addresses() transport.Addresses { return s.addresses }

func (s *socket) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return s.addresses.Advertise.Addr().AsSlice(), int(s.addresses.Advertise.Port()), nil
}

func (s *socket) WriteTo(b []byte, address string) (time.Time, error) {
	now := time.Now()
	s.meter.CountBytes("sent", transport.UDP, len(b))
	s.mu.Lock()
	if len(s.sent) < 2000 {
		s.sent = append(s.sent, append([]byte(nil), b...))
	}
	s.mu.Unlock()
	if to, cut := s.lan.reach(s.addresses.Advertise.Addr(), address); to != nil && cut == "" {
		to.receive(b, s.addresses.Advertise)
	}
	return now, nil
}

// receive loses packets, as UDP does, if they are not read.
func (s *socket) receive(b []byte, from netip.AddrPort) {
	if !s.allowed.Allows(from.Addr()) {
		s.meter.Refuse(transport.RefusedNetwork)
		return
	}
	s.meter.CountBytes("received", transport.UDP, len(b))
	select {
	case s.packets <- &memberlist.Packet{Buf: append([]byte(nil), b...), From: net.UDPAddrFromAddrPort(from), Timestamp: time.Now()}:
	default:
	}
}

func (s *socket) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return s.WriteTo(b, a.Addr)
}

func (s *socket) PacketCh() <-chan *memberlist.Packet { return s.packets }

func (s *socket) StreamCh() <-chan net.Conn { return s.streams }

func (s *socket) DialTimeout(address string, _ time.Duration) (net.Conn, error) {
	to, cut := s.lan.reach(s.addresses.Advertise.Addr(), address)
	s.lan.mu.Lock() // after Shutdown, nobody would end the connection
	defer s.lan.mu.Unlock()
	if to == nil || s.lan.nodes[to.addresses.Advertise] != to || cut == "all" || !to.allowed.Allows(s.addresses.Advertise.Addr()) {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("connection refused")}
	}
	ours, theirs := net.Pipe()
	select {
	case to.streams <- counted{from{theirs, s.addresses.Advertise}, to.meter}:
		return counted{ours, s.meter}, nil
	default:
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: errors.New("too many connections")}
	}
}

// from is a connection that says where it comes from.
type from struct {
	net.Conn
	address netip.AddrPort
}

func (c from) RemoteAddr() net.Addr { return net.TCPAddrFromAddrPort(c.address) }

// counted is a connection whose bytes are counted.
type counted struct {
	net.Conn
	meter transport.Meter
}

func (c counted) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b)
	c.meter.CountBytes("sent", transport.TCP, n)
	return n, err
}

func (s *socket) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return s.DialTimeout(a.Addr, timeout)
}

// Shutdown ends the connections that nobody has accepted.
func (s *socket) Shutdown() error {
	s.lan.mu.Lock()
	maps.DeleteFunc(s.lan.nodes, func(_ netip.AddrPort, other *socket) bool { return other == s })
	s.lan.mu.Unlock()
	for {
		select {
		case c := <-s.streams:
			_ = c.Close()
		default:
			return nil
		}
	}
}
