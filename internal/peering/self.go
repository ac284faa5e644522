package peering

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// description publishes this host's version, load and addresses. The funcs are those of [Options].
type description struct {
	gossip *gossip.Mesh
	pulse  stall.Subject
	self   func() gossip.NodeInfo
	load   func() gossip.Load
	admin  func() net.Addr

	relay atomic.Pointer[net.Addr] // where this host's relay listens
	mu    sync.Mutex               // held from reading relay until that is published
}

// describeInterval is how often this host's load is published.
const describeInterval = 5 * time.Second

func (d *description) keepDescribing(ctx context.Context) {
	tick := time.NewTicker(describeInterval)
	defer tick.Stop()
	beat := d.pulse.Beat("description of this host")
	defer beat.End()
	for {
		beat.Within(describeInterval)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			d.Describe()
		}
	}
}

// Describe publishes this host's metadata.
func (d *description) Describe() {
	if d == nil {
		return
	}
	p := d.self()
	p.Load = d.load()
	p.AdminAddress = adminAddress(d.admin(), d.gossip.Addr())
	d.mu.Lock()
	defer d.mu.Unlock()
	if bound := d.relay.Load(); bound != nil {
		p.RelayAddress = relayAddress(*bound, d.gossip.Addr())
	}
	d.gossip.Describe(p)
}

// SetRelay tells the peers where this host's relay listens; nil: nowhere. It calls
// [Mesh.Describe].
func (d *description) SetRelay(bound net.Addr) {
	if d != nil {
		d.relay.Store(&bound)
		d.Describe()
	}
}

// relayAddress returns the address at which peers reach the relay. If the relay is bound to all interfaces,
// gossip's IP address is used.
func relayAddress(bound net.Addr, gossip netip.AddrPort) string {
	if bound == nil {
		return ""
	}
	address, err := netip.ParseAddrPort(bound.String())
	switch {
	case err != nil || !address.Addr().IsUnspecified():
		return bound.String()
	case !gossip.IsValid():
		return ""
	}
	return netip.AddrPortFrom(gossip.Addr().Unmap(), address.Port()).String()
}

// adminAddress returns the address at which other machines reach the admin server, or "" if they cannot. If
// the server is bound to all interfaces, gossip's IP address is used.
func adminAddress(bound net.Addr, gossip netip.AddrPort) string {
	tcp, ok := bound.(*net.TCPAddr)
	if !ok {
		return ""
	}
	host := tcp.AddrPort().Addr().Unmap()
	if host.IsUnspecified() {
		host = gossip.Addr().Unmap()
	}
	if !host.IsValid() || host.IsUnspecified() || host.IsLoopback() {
		return ""
	}
	return net.JoinHostPort(host.String(), strconv.Itoa(tcp.Port))
}
