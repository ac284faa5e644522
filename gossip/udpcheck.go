package gossip

import (
	"context"
	"maps"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// udpCheck finds peers that TCP reaches and UDP does not, as when a firewall rule allows only TCP
// (consul#19965). memberlist keeps such a peer alive with pings over TCP or through a third node,
// and logs nothing, although all gossip over UDP is lost.
type udpCheck struct {
	known    *meshState
	endpoint *endpoint
	profile  Profile
	found    func(name, state string)          // gets the result for each peer
	conflict func(name string, _ nameConflict) // gets each conflict of names in which both nodes respond
}

// run checks all peers periodically, until ctx ends.
func (c udpCheck) run(ctx context.Context, beat *stall.Beat) {
	ticker := time.NewTicker(c.profile.CheckInterval)
	defer ticker.Stop()
	defer beat.End()
	for {
		beat.Within(c.profile.CheckInterval)
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		alive := c.known.living()
		// memberlist probes each peer once in a round.
		recheckAfter := max(c.profile.CheckInterval, 3*time.Duration(len(alive))*c.profile.ProbeInterval)
		for _, p := range alive {
			if ctx.Err() == nil && (p.udp == UDPBlocked || time.Since(p.udpSince) > recheckAfter) {
				beat.Within(3*c.profile.ProbeInterval + 2*c.profile.StreamTimeout)
				c.found(p.name, c.reach(ctx, p.name, p.address))
			}
		}
		c.checkConflicts(ctx, beat)
	}
}

// reach tries UDP and then TCP to the named node at an address. It returns [UDPUnknown] if neither
// works.
func (c udpCheck) reach(ctx context.Context, name string, address netip.AddrPort) string {
	members := c.endpoint.members.Load()
	for range 3 {
		if _, err := members.Ping(name, net.UDPAddrFromAddrPort(address)); err == nil {
			return UDPOK
		}
		if ctx.Err() != nil {
			return UDPUnknown
		}
	}
	to := memberlist.Address{Addr: address.String(), Name: name}
	conn, err := c.endpoint.transport.DialAddressTimeout(to, c.profile.StreamTimeout)
	if err != nil {
		return UDPUnknown
	}
	defer conn.Close()
	if !c.responds(conn) {
		return UDPUnknown
	}
	return UDPBlocked
}

// responds reports whether the peer's process closes an empty stream. Its kernel accepts a connection even while that
// process is frozen.
func (c udpCheck) responds(conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(c.profile.StreamTimeout))
	// With the label, the peer does not count the connection as an error.
	err := memberlist.AddLabelHeaderToStream(conn, c.endpoint.label)
	if half, ok := conn.(interface{ CloseWrite() error }); ok && err == nil && half.CloseWrite() == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return !neterr.IsTimeout(err)
}

// checkConflicts reports each name conflict in which both nodes respond, and forgets it if the other node does not. A
// node that replaces another sees such a conflict with its predecessor.
func (c udpCheck) checkConflicts(ctx context.Context, beat *stall.Beat) {
	for name, stored := range c.conflicts() {
		c.known.mu.Lock()
		conflict := *stored
		c.known.mu.Unlock()
		isGone := func(text string) bool {
			beat.Within(3*c.profile.ProbeInterval + 2*c.profile.StreamTimeout)
			address, err := netip.ParseAddrPort(text)
			return err == nil && c.endpoint.allowed.Allows(address.Addr()) && c.reach(ctx, name, address) == UDPUnknown
		}
		switch {
		case conflict.address == "":
			// The other node has just replaced the peer.
		case isGone(conflict.address):
			c.known.mu.Lock()
			if stored.address == conflict.address {
				*stored = nameConflict{}
			}
			c.known.mu.Unlock()
		case conflict.reported:
			// Both nodes have responded since it was last seen. One may have another name by now.
		case name == c.known.name || !isGone(conflict.existing):
			c.known.mu.Lock()
			stored.reported = true
			c.known.mu.Unlock()
			c.conflict(name, conflict)
		}
	}
}

// conflicts returns the recent conflicts by name. meshState.mu guards them.
func (c udpCheck) conflicts() map[string]*nameConflict {
	c.known.mu.Lock()
	defer c.known.mu.Unlock()
	table := c.known.peerTable
	now := time.Now()
	all := map[string]*nameConflict{table.self: &table.nameConflict}
	for name, p := range table.peers {
		all[name] = &p.nameConflict
	}
	maps.DeleteFunc(all, func(_ string, conflict *nameConflict) bool { return conflict.recent(now) == "" })
	return all
}

// noteUDP records whether packets reach a peer, and logs and reports a change.
func (d *delegate) noteUDP(name, state string) {
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	p := d.known.peerTable.peers[name]
	if p == nil || p.state != PeerAlive {
		return
	}
	now := time.Now()
	before := p.udp
	p.udp = state
	p.udpSince = now
	if state == UDPOK {
		p.heard = now
	} else {
		p.clockOffset = 0 // only UDP carries the time, so an old offset would never be corrected
	}
	if before == state {
		return
	}
	d.hooks.peer(name)
	switch {
	case state == UDPBlocked:
		d.log.Warn("UDP to the peer is blocked, TCP is not: open the port for UDP in both directions; until then updates may take as long as the interval between exchanges of all facts",
			zap.String("peer", name), zap.Stringer("address", p.address), zap.Duration("interval", d.profile.PushPullInterval))
	case before == UDPBlocked:
		d.log.Info("UDP to the peer is no longer blocked", zap.String("peer", name), zap.String("udp", state))
	}
}
