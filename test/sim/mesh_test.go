//go:build slow

package sim

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/gossip/transport"
)

// dropped is the fraction of datagrams that is lost while the network is rough.
const dropped = 0.05

// endpoint is where a relay gossips. It implements [gossip.Network].
type endpoint struct {
	*host
	process   *process
	addresses transport.Addresses
	allowed   *transport.AllowList
	packets   chan *memberlist.Packet
}

// gossipFrom returns the func that opens a process's gossip endpoint.
func (n *network) gossipFrom(p *process) gossip.Listen {
	return func(_ context.Context, a transport.Addresses, allowed *transport.AllowList, _ transport.Meter) (gossip.Network, error) {
		e := &endpoint{
			host:    n.listen(p.name, a.Bind.Addr().String(), int(a.Bind.Port())),
			process: p, addresses: a, allowed: allowed, packets: make(chan *memberlist.Packet, 256),
		}
		n.mu.Lock()
		defer n.mu.Unlock()
		n.endpoints[a.Bind.String()] = e
		return e, nil
	}
}

// Addresses implements [gossip.Network].
func (e *endpoint) Addresses() transport.Addresses { return e.addresses }

// FinalAdvertiseAddr implements [memberlist.Transport].
func (e *endpoint) FinalAdvertiseAddr(string, int) (net.IP, int, error) {
	return e.addresses.Advertise.Addr().AsSlice(), int(e.addresses.Advertise.Port()), nil
}

// WriteTo implements [memberlist.Transport]. Datagrams get lost, and overtake each other.
func (e *endpoint) WriteTo(b []byte, address string) (time.Time, error) {
	n := e.host.net
	about := fmt.Sprintf("datagram %s %s %d", e.process.name, address, len(b))
	n.mu.Lock()
	to := n.endpoints[address]
	lost := to == nil || n.cuts[[2]string{e.process.name, to.process.name}] || e.process.gone.Load()
	n.mu.Unlock()
	if lost || n.rough.Load() && n.draw("lost "+about) < dropped {
		return time.Now(), nil
	}
	p := &memberlist.Packet{Buf: bytes.Clone(b), From: net.UDPAddrFromAddrPort(e.addresses.Advertise)}
	time.AfterFunc(n.delay(about), func() {
		p.Timestamp = time.Now()
		select {
		case to.packets <- p:
		default: // nobody reads them
		}
	})
	return time.Now(), nil
}

// WriteToAddress implements [memberlist.NodeAwareTransport].
func (e *endpoint) WriteToAddress(b []byte, a memberlist.Address) (time.Time, error) {
	return e.WriteTo(b, a.Addr)
}

// PacketCh implements [memberlist.Transport].
func (e *endpoint) PacketCh() <-chan *memberlist.Packet { return e.packets }

// StreamCh implements [memberlist.Transport].
func (e *endpoint) StreamCh() <-chan net.Conn { return e.Waiting() }

// DialTimeout implements [memberlist.Transport].
func (e *endpoint) DialTimeout(address string, timeout time.Duration) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	return e.host.net.dialFrom(e.process)(ctx, "tcp", address)
}

// DialAddressTimeout implements [memberlist.NodeAwareTransport].
func (e *endpoint) DialAddressTimeout(a memberlist.Address, timeout time.Duration) (net.Conn, error) {
	return e.DialTimeout(a.Addr, timeout)
}

// Shutdown implements [memberlist.Transport].
func (e *endpoint) Shutdown() error { return e.Close() }
