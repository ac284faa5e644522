package testnet

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"os"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/port"
)

// network connects the listeners and dialers of one test.
type network struct {
	t        testing.TB
	schedule schedule

	mu        sync.Mutex
	listeners map[string]*Listener // guarded by mu; by address
	dialed    int                  // guarded by mu
}

// listen is like [net.Listen]. In place of port 0, it uses a port that the kernel keeps reserved and on which
// no socket listens, so a test that bypasses this network cannot reach anything.
func (n *network) listen(kind, address string) (net.Listener, error) {
	if host, ok := strings.CutSuffix(address, ":0"); ok && kind == "tcp" {
		_, free, _ := net.SplitHostPort(port.Reserve(n.t))
		address = host + ":" + free
	}
	addr, err := resolve(kind, address)
	if err != nil {
		return nil, &net.OpError{Op: "listen", Net: kind, Err: err}
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if l := n.listeners[addr.String()]; l != nil && !l.isClosed() {
		return nil, &net.OpError{Op: "listen", Net: kind, Addr: addr, Err: os.NewSyscallError("bind", syscall.EADDRINUSE)}
	}
	l := NewListener(addr, Reset)
	n.listeners[addr.String()] = l
	return l, nil
}

// dial is like [net.Dialer.DialContext].
func (n *network) dial(ctx context.Context, kind, address string) (net.Conn, error) {
	if kind == "unix" {
		return nil, errors.New("testnet: a client of a Unix socket needs a test on real sockets, for its peer credentials")
	}
	addr, err := resolve(kind, address)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: kind, Err: err}
	}
	select {
	case <-time.After(time.Until(n.schedule.next())):
	case <-ctx.Done():
		return nil, &net.OpError{Op: "dial", Net: kind, Addr: addr, Err: ctx.Err()}
	}
	n.mu.Lock()
	l := n.listeners[addr.String()]
	n.dialed++
	from := &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1 + n.dialed%65535}
	n.mu.Unlock()
	ends := connect(&n.schedule, from, addr)
	if l == nil || !l.Offer(ends[Server]) {
		return nil, &net.OpError{Op: "dial", Net: kind, Addr: addr, Err: os.NewSyscallError("connect", syscall.ECONNREFUSED)}
	}
	return ends[Client], nil
}

// resolve parses an address, and looks up its host.
func resolve(kind, address string) (net.Addr, error) {
	if kind == "unix" {
		return &net.UnixAddr{Net: kind, Name: address}, nil
	}
	host, service, err := net.SplitHostPort(address)
	if err != nil {
		return nil, err
	}
	number, err := strconv.ParseUint(service, 10, 16)
	if err != nil {
		return nil, &net.AddrError{Err: "invalid port", Addr: service}
	}
	ips, err := Lookup(context.Background(), "ip", host)
	if err != nil {
		return nil, err
	}
	return net.TCPAddrFromAddrPort(netip.AddrPortFrom(ips[0], uint16(number))), nil
}

// Lookup is like [net.Resolver.LookupNetIP] for the in-memory network, whose only name is localhost.
func Lookup(_ context.Context, _, host string) ([]netip.Addr, error) {
	if host == "localhost" {
		host = "127.0.0.1"
	}
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return nil, &net.DNSError{Name: host, Err: "no such host", IsNotFound: true}
	}
	return []netip.Addr{ip}, nil
}
