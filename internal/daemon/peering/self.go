package peering

import (
	"context"
	"net"
	"net/netip"
	"strconv"
	"time"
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
	m.gossip.Describe(p)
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
