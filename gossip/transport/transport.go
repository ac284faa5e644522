package transport

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// These limits bound the memory that unauthenticated senders can make this node use. memberlist
// reads up to 20 MiB from a connection before it finds that it cannot decrypt the data.
const (
	maxPacket         = 1500
	maxStream         = 4 << 20 // bytes read from one connection
	maxStreams        = 128     // concurrent inbound connections
	maxStreamsPerHost = 8
)

// Network protocols, as a [Meter] gets them.
const (
	UDP = "udp"
	TCP = "tcp"
)

// Refusal is why something from the network is not accepted.
type Refusal string

// The reasons.
const (
	RefusedNetwork   Refusal = "cidr"      // the sender's network is not allowed
	RefusedOversize  Refusal = "oversize"  // the packet is longer than any that a peer sends
	RefusedMalformed Refusal = "malformed" // the message is empty, or claims an obsolete encryption
	RefusedStreams   Refusal = "streams"   // too many connections are open
)

// Meter counts the traffic of a transport.
type Meter interface {
	// CountBytes counts traffic. direction is "sent" or "received", and protocol is UDP or TCP.
	CountBytes(direction, protocol string, bytes int)
	// Refuse counts a packet or connection that was refused.
	Refuse(reason Refusal)
}

// Transport carries memberlist's packets and connections. It differs from memberlist's own transport in two
// ways. It drops traffic from networks that are not allowed before parsing it, whereas memberlist applies
// its allow list only to alive messages. And it limits how much data a remote host can make this node read.
type Transport struct {
	tcp       *net.TCPListener
	udp       *net.UDPConn
	addresses Addresses
	from      net.Addr // the source of outgoing connections: the bound address, which the peers' allow lists contain
	allowed   *AllowList
	meter     Meter

	packets chan *memberlist.Packet
	streams chan net.Conn
	ctx     context.Context // ends dials and deliveries
	stop    context.CancelFunc
	wg      sync.WaitGroup

	mu    sync.Mutex
	open  int                // guarded by mu: number of inbound connections
	hosts map[netip.Addr]int // guarded by mu: number of inbound connections, by remote host
}

var _ memberlist.NodeAwareTransport = (*Transport)(nil)

var (
	acceptGuard  = guard.At("gossip accept")
	packetsGuard = guard.At("gossip packets")
)

// Listen opens a TCP and a UDP socket on a.Bind, with the same port. If that port is 0, Listen
// takes any free port, which also replaces a port of 0 in a.Advertise. [Transport.Shutdown] closes
// the sockets.
func Listen(ctx context.Context, a Addresses, allowed *AllowList, meter Meter) (*Transport, error) {
	t := &Transport{
		addresses: a, allowed: allowed, meter: meter,
		packets: make(chan *memberlist.Packet), streams: make(chan net.Conn),
		hosts: map[netip.Addr]int{},
	}
	// A port that is free for TCP may be in use for UDP. If any port will do,
	// try others.
	tries := 1
	if a.Bind.Port() == 0 {
		tries = 10
	}
	var err error
	for range tries {
		if err = t.bind(ctx, a.Bind); err == nil {
			break
		}
	}
	if err != nil {
		return nil, err
	}
	t.addresses.Bind = netip.AddrPortFrom(a.Bind.Addr(), t.port())
	if a.Advertise.Port() == 0 {
		t.addresses.Advertise = netip.AddrPortFrom(a.Advertise.Addr(), t.port())
	}
	if ip := a.Bind.Addr(); !ip.IsUnspecified() {
		t.from = &net.TCPAddr{IP: ip.AsSlice(), Zone: ip.Zone()}
	}
	_ = t.udp.SetReadBuffer(1 << 20) // or as much as the kernel allows
	t.ctx, t.stop = context.WithCancel(context.Background())
	acceptGuard.GoLoopIn(t.ctx, &t.wg, t.accept)
	packetsGuard.GoLoopIn(t.ctx, &t.wg, t.receive)
	return t, nil
}

func (t *Transport) bind(ctx context.Context, bind netip.AddrPort) error {
	var config net.ListenConfig
	tcp, err := config.Listen(ctx, "tcp", bind.String())
	if err != nil {
		return fmt.Errorf("gossip cannot listen on TCP %v: %w", bind, err)
	}
	t.tcp = tcp.(*net.TCPListener)
	udp, err := config.ListenPacket(ctx, "udp", netip.AddrPortFrom(bind.Addr(), t.port()).String())
	if err != nil {
		_ = t.tcp.Close()
		return fmt.Errorf("gossip cannot listen on UDP %v: %w", bind, err)
	}
	t.udp = udp.(*net.UDPConn)
	return nil
}

// Addresses returns where t listens and what it advertises, with the ports that
// were taken.
func (t *Transport) Addresses() Addresses { return t.addresses }

func (t *Transport) port() uint16 { return uint16(t.tcp.Addr().(*net.TCPAddr).Port) }

// FinalAdvertiseAddr implements [memberlist.Transport].
func (t *Transport) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return t.addresses.Advertise.Addr().AsSlice(), int(t.addresses.Advertise.Port()), nil
}

// WriteTo implements [memberlist.Transport].
func (t *Transport) WriteTo(b []byte, address string) (time.Time, error) {
	to, err := netip.ParseAddrPort(address)
	if err != nil {
		return time.Time{}, err
	}
	n, err := t.udp.WriteToUDPAddrPort(b, to)
	t.meter.CountBytes("sent", UDP, n)
	return time.Now(), err
}

// WriteToAddress implements [memberlist.NodeAwareTransport].
func (t *Transport) WriteToAddress(b []byte, to memberlist.Address) (time.Time, error) {
	return t.WriteTo(b, to.Addr)
}

// PacketCh implements [memberlist.Transport].
func (t *Transport) PacketCh() <-chan *memberlist.Packet { return t.packets }

// StreamCh implements [memberlist.Transport].
func (t *Transport) StreamCh() <-chan net.Conn { return t.streams }

// DialTimeout implements [memberlist.Transport]. It dials only the allowed networks, because memberlist keeps
// the members that it had before those changed.
func (t *Transport) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	if to, err := netip.ParseAddrPort(address); err == nil && !t.allowed.Allows(to.Addr()) {
		return nil, fmt.Errorf("%v is not in any network of allowedCIDRs", to.Addr())
	}
	dialer := net.Dialer{Timeout: timeout, LocalAddr: t.from}
	conn, err := dialer.DialContext(t.ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return t.wrap(conn, func() {}), nil
}

// DialAddressTimeout implements [memberlist.NodeAwareTransport].
func (t *Transport) DialAddressTimeout(to memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return t.DialTimeout(to.Addr, timeout)
}

// Shutdown implements [memberlist.Transport]. It closes the sockets and waits
// for the goroutines that read them.
func (t *Transport) Shutdown() error {
	t.stop()
	_ = t.tcp.Close()
	_ = t.udp.Close()
	t.wg.Wait()
	return nil
}

func (t *Transport) receive() {
	buffer := make([]byte, maxPacket+1)
	for {
		n, from, err := t.udp.ReadFromUDPAddrPort(buffer)
		if err != nil {
			if t.pause() {
				continue // An ICMP response to an earlier packet, for example.
			}
			return
		}
		at := time.Now()
		t.meter.CountBytes("received", UDP, n)
		switch {
		case !t.allowed.Allows(from.Addr()):
			t.meter.Refuse(RefusedNetwork)
			continue
		case n == 0, downgradedPacket(buffer[:n]):
			t.meter.Refuse(RefusedMalformed)
			continue
		case n > maxPacket:
			t.meter.Refuse(RefusedOversize)
			continue
		}
		packet := &memberlist.Packet{
			Buf: append([]byte(nil), buffer[:n]...), From: net.UDPAddrFromAddrPort(from), Timestamp: at,
		}
		select {
		case t.packets <- packet:
		case <-t.ctx.Done():
			return
		}
	}
}

func (t *Transport) accept() {
	for {
		conn, err := t.tcp.AcceptTCP()
		if err != nil {
			if t.pause() {
				continue // Too many open files, for example.
			}
			return
		}
		from := conn.RemoteAddr().(*net.TCPAddr).AddrPort().Addr().Unmap()
		if !t.allowed.Allows(from) {
			t.meter.Refuse(RefusedNetwork)
			_ = conn.Close()
			continue
		}
		if !t.enter(from) {
			t.meter.Refuse(RefusedStreams)
			_ = conn.Close()
			continue
		}
		wrapped := t.wrap(conn, func() { t.leave(from) })
		select {
		case t.streams <- wrapped:
		case <-t.ctx.Done():
			_ = wrapped.Close()
			return
		}
	}
}

// pause waits a moment after a failure to read, and reports whether to go on.
func (t *Transport) pause() bool {
	timer := time.NewTimer(10 * time.Millisecond)
	defer timer.Stop()
	select {
	case <-timer.C:
		return t.ctx.Err() == nil
	case <-t.ctx.Done():
		return false
	}
}

func (t *Transport) enter(host netip.Addr) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.open >= maxStreams || t.hosts[host] >= maxStreamsPerHost {
		return false
	}
	t.open++
	t.hosts[host]++
	return true
}

func (t *Transport) leave(host netip.Addr) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.open--
	t.hosts[host]--
	if t.hosts[host] <= 0 {
		delete(t.hosts, host)
	}
}
