package gossip

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"
)

// udpCheck finds peers that connections reach and packets do not, as with a
// firewall rule for TCP alone (consul#19965). memberlist keeps such a peer alive by
// pings over TCP or through a third node and logs nothing, while gossip by packets is
// lost.
type udpCheck struct{ mesh *Mesh }

// run checks all peers again and again, until ctx ends.
func (c udpCheck) run(ctx context.Context) {
	m := c.mesh
	ticker := time.NewTicker(m.profile.CheckInterval)
	defer ticker.Stop()
	beat := m.options.Pulse.Beat("check of UDP")
	defer beat.End()
	for {
		beat.Within(m.profile.CheckInterval)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		m.mu.Lock()
		alive := m.known.peerTable.living()
		m.mu.Unlock()
		// memberlist probes each peer once in a round.
		recheckAfter := max(m.profile.CheckInterval, 3*time.Duration(len(alive))*m.profile.ProbeInterval)
		for _, p := range alive {
			if ctx.Err() == nil && (p.udp == UDPBlocked || time.Since(p.udpSince) > recheckAfter) {
				beat.Within(3*m.profile.ProbeInterval + m.profile.StreamTimeout)
				c.check(ctx, p)
			}
		}
	}
}

func (c udpCheck) check(ctx context.Context, p peer) {
	m := c.mesh
	members := m.members.Load()
	for range 3 {
		if _, err := members.Ping(p.name, net.UDPAddrFromAddrPort(p.address)); err == nil {
			c.found(p.name, UDPOK)
			return
		}
		if ctx.Err() != nil {
			return
		}
	}
	conn, err := m.transport.DialAddressTimeout(memberlist.Address{Addr: p.address.String(), Name: p.name}, m.profile.StreamTimeout)
	if err != nil {
		c.found(p.name, UDPUnknown)
		return
	}
	// With the label, the peer does not count the connection as an error.
	_ = memberlist.AddLabelHeaderToStream(conn, m.label)
	_ = conn.Close()
	c.found(p.name, UDPBlocked)
}

// found notes whether packets reach a peer, and logs and reports a change.
func (c udpCheck) found(name, state string) {
	m := c.mesh
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.known.peerTable.peers[name]
	if p == nil || p.state != PeerAlive {
		return
	}
	now := time.Now()
	before := p.udp
	p.udp, p.udpSince = state, now
	if state == UDPOK {
		p.heard = now
	}
	if before == state {
		return
	}
	m.hooks.peer(name)
	switch {
	case state == UDPBlocked:
		m.log.Warn("UDP to the peer is blocked, TCP is not: open the port for UDP in both directions; until then updates may take as long as the interval between exchanges of all facts",
			zap.String("peer", name), zap.Stringer("address", p.address), zap.Duration("interval", m.profile.PushPullInterval))
	case before == UDPBlocked:
		m.log.Info("UDP to the peer is no longer blocked", zap.String("peer", name), zap.String("udp", state))
	}
}
