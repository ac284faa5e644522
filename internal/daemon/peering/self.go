package peering

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"time"

	"go.uber.org/zap"
)

// describeInterval is how often this host's load is published.
const describeInterval = 5 * time.Second

func (m *Mesh) keepDescribing(ctx context.Context) {
	tick := time.NewTicker(describeInterval)
	defer tick.Stop()
	beat := m.options.Pulse.Beat("description of this host")
	defer beat.End()
	for {
		beat.Within(describeInterval)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			m.Describe()
		}
	}
}

// Describe publishes what this host says of itself.
func (m *Mesh) Describe() {
	if m == nil {
		return
	}
	p := m.options.Self()
	p.Load = m.options.Load()
	p.AdminAddress = reachable(m.options.Admin(), m.gossip.Addr())
	m.describing.Lock()
	defer m.describing.Unlock()
	if bound := m.relay.Load(); bound != nil {
		p.RelayAddress = relayAddress(*bound, m.gossip.Addr())
	}
	m.gossip.Describe(p)
}

// SetServices tells the peers where clients reach this host: a URL for each listener's name.
func (m *Mesh) SetServices(services map[string]string) {
	if m == nil {
		return
	}
	m.services.Store(&services)
	if err := m.gossip.Advertise(services); err != nil {
		m.log.Warn("cannot advertise some listeners to peers", zap.Error(err))
	}
}

// SetRelay tells the peers where this host's relay listens; nil: nowhere. It calls
// [Mesh.Describe].
func (m *Mesh) SetRelay(bound net.Addr) {
	if m != nil {
		m.relay.Store(&bound)
		m.Describe()
	}
}

// relayAddress is the address at which peers reach a relay. If that is bound to all
// addresses, the host is the one that gossip has.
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

// reachable is the address at which users of other hosts reach the admin server that
// is bound to an address; "" if they cannot. If it is bound to all addresses, that is
// the one that gossip has.
func reachable(bound net.Addr, gossip netip.AddrPort) string {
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
