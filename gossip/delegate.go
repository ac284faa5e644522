package gossip

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// delegate is what memberlist calls, through [recoveringDelegate]. It calls NotifyJoin,
// NotifyLeave, NotifyUpdate, NotifyAlive and NotifyConflict under its node lock,
// where most of its own methods would never return (memberlist#237). So nothing
// here calls any of them, and nothing here waits.
type delegate struct{ mesh *Mesh }

// NodeMeta implements [memberlist.Delegate]. There is none: particulars are facts
// like others.
func (d *delegate) NodeMeta(int) []byte { return nil }

// NotifyMsg implements [memberlist.Delegate]: it takes one fact, decision, receipt or report.
func (d *delegate) NotifyMsg(raw []byte) {
	m := d.mesh
	m.metrics.countReceived(sentUpdate, len(raw))
	if len(raw) > wire.MaxMessage {
		m.metrics.ignore(ignoredOversize)
		return
	}
	msg, err := wire.Decode(raw)
	if err != nil {
		m.metrics.ignoreError(err)
		return
	}
	if len(msg.GetMoves()) > 0 {
		m.inbox.hooks.moves(msg.GetMoves())
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if r := msg.GetReceipt(); r != nil {
		m.receive(r)
	}
	if r := msg.GetReport(); r != nil {
		m.known.peerTable.takeReport(r, time.Now())
	}
	m.inbox.news(msg)
}

// LocalState implements [memberlist.Delegate]: it returns all that this node knows.
func (d *delegate) LocalState(bool) []byte {
	m := d.mesh
	m.mu.Lock()
	m.known.own.refresh(m.profile.PushPullInterval / 2)
	msg, complete := m.known.replica.Message(m.name, m.known.peerTable.present)
	m.mu.Unlock()
	if !complete {
		m.metrics.dropped.Inc()
	}
	raw := wire.Encode(msg)
	m.metrics.countSent(sentFullState, len(raw))
	return raw
}

// MergeRemoteState implements [memberlist.Delegate]: it takes all that a peer
// knows.
func (d *delegate) MergeRemoteState(raw []byte, join bool) {
	m := d.mesh
	m.metrics.countReceived(sentFullState, len(raw))
	msg, err := wire.Decode(raw)
	if err != nil {
		m.metrics.ignoreError(err)
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.inbox.all(msg, join)
}

// GetBroadcasts implements [memberlist.Delegate].
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	messages := d.mesh.outbox.take(overhead, limit)
	for _, raw := range messages {
		d.mesh.metrics.countSent(sentUpdate, len(raw))
	}
	return messages
}

// NotifyJoin implements [memberlist.EventDelegate].
func (d *delegate) NotifyJoin(n *memberlist.Node) {
	m := d.mesh
	if n.Name == m.name {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	p, only := m.known.peerTable.join(n, time.Now())
	m.metrics.peerEvents.WithLabelValues(eventJoined).Inc()
	m.log.Info("peer joined", zap.String("peer", p.name), zap.Stringer("address", p.address))
	m.hooks.peer(p.name)
	if only {
		m.known.own.repeat()
	}
}

// NotifyLeave implements [memberlist.EventDelegate]: the peer has failed or left.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	m := d.mesh
	if n.Name == m.name {
		return
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	state, event := PeerFailed, eventFailed
	if facts, ok := m.known.nodeInfo(n.Name); ok && facts.GetLeaving() {
		state, event = PeerLeft, eventLeft
	}
	p := m.known.peerTable.leave(n.Name, state, time.Now())
	if p == nil {
		return
	}
	p.services = m.known.servicesOf(p)
	if state == PeerLeft {
		m.log.Info("peer left", zap.String("peer", p.name))
	} else {
		m.log.Warn("peer failed", zap.String("peer", p.name), zap.Stringer("address", p.address))
	}
	m.metrics.peerEvents.WithLabelValues(event).Inc()
	if m.known.peerTable.alive.Load() == 0 {
		m.outbox.clear() // The next peer gets all facts when it joins.
	}
	m.hooks.peer(p.name)
}

// NotifyUpdate implements [memberlist.EventDelegate].
func (d *delegate) NotifyUpdate(*memberlist.Node) {}

// NotifyAlive implements [memberlist.AliveDelegate]: its error keeps out a node in a
// network that is not allowed, whichever peer reports it.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	m := d.mesh
	ip, ok := netip.AddrFromSlice(n.Addr)
	switch {
	case n.Name == m.name:
		return nil
	case wire.CheckName(n.Name) != nil || !ok:
		m.metrics.ignore(ignoredMalformed)
		return fmt.Errorf("%.40q at %v is not a valid node", n.Name, n.Addr)
	case !m.allowed.Allows(ip):
		m.metrics.ignore(ignoredCIDR)
		return fmt.Errorf("%v is not in any network of allowedCIDRs", ip)
	}
	return nil
}

// NotifyConflict implements [memberlist.ConflictDelegate].
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	m := d.mesh
	m.metrics.conflicts.Inc()
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	if p := m.known.peerTable.peers[existing.Name]; p != nil {
		p.nameConflict = nameConflict{other.Address(), now}
	}
	if existing.Name == m.name {
		m.known.peerTable.nameConflict = nameConflict{other.Address(), now}
	}
	if m.known.peerTable.logConflict(existing.Name, now) {
		m.log.Error("two nodes have the same name: change gossip.nodeName on one of them",
			zap.String("name", existing.Name), zap.String("address", existing.Address()), zap.String("other", other.Address()))
	}
}

// AckPayload implements [memberlist.PingDelegate].
func (d *delegate) AckPayload() []byte { return clockPayload(time.Now()) }

// NotifyPingComplete implements [memberlist.PingDelegate]: a packet reached the peer
// and its answer came back.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	compareClock(d.mesh, n.Name, payload, rtt)
	udpCheck{d.mesh}.found(n.Name, UDPOK)
}
