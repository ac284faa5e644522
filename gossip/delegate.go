package gossip

import (
	"fmt"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// delegate receives memberlist's callbacks, through [recoveringDelegate]. memberlist calls
// NotifyJoin, NotifyLeave, NotifyUpdate, NotifyAlive and NotifyConflict under its node lock, where
// most of its own methods would deadlock (memberlist#237). The delegate therefore never calls
// memberlist, and never waits.
type delegate struct {
	inbox
	decisions *decisions
	allowed   *transport.AllowList
	profile   Profile
	log       *zap.Logger
}

// NodeMeta implements [memberlist.Delegate]. A node has no metadata, because it publishes its
// [NodeInfo] as a fact.
func (d *delegate) NodeMeta(int) []byte { return nil }

// NotifyMsg implements [memberlist.Delegate]: it handles one fact, decision, receipt or report.
func (d *delegate) NotifyMsg(raw []byte) {
	d.metrics.countReceived(sentUpdate, len(raw))
	if len(raw) > wire.MaxMessage {
		d.metrics.ignore(ignoredOversize)
		return
	}
	msg, err := wire.Decode(raw)
	if err != nil {
		d.metrics.ignoreError(err)
		return
	}
	if len(msg.GetMoves()) > 0 {
		d.hooks.moves(msg.GetMoves())
	}
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	if r := msg.GetReceipt(); r != nil {
		d.decisions.receive(r)
	}
	if r := msg.GetReport(); r != nil {
		d.known.peerTable.takeReport(r, time.Now())
	}
	d.inbox.mergeUpdate(msg)
}

// LocalState implements [memberlist.Delegate]: it returns this node's full state.
func (d *delegate) LocalState(bool) []byte {
	d.known.mu.Lock()
	d.known.own.refresh(d.profile.PushPullInterval / 2)
	msg, complete := d.known.replica.Message(d.known.name, d.known.peerTable.present)
	d.known.mu.Unlock()
	if !complete {
		d.metrics.dropped.Inc()
	}
	raw := wire.Encode(msg)
	d.metrics.countSent(sentFullState, len(raw))
	return raw
}

// MergeRemoteState implements [memberlist.Delegate]: it merges a peer's full state.
func (d *delegate) MergeRemoteState(raw []byte, join bool) {
	d.metrics.countReceived(sentFullState, len(raw))
	msg, err := wire.Decode(raw)
	if err != nil {
		d.metrics.ignoreError(err)
		return
	}
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	d.inbox.mergeFullState(msg, join)
}

// GetBroadcasts implements [memberlist.Delegate].
func (d *delegate) GetBroadcasts(overhead, limit int) [][]byte {
	messages := d.outbox.take(overhead, limit)
	for _, raw := range messages {
		d.metrics.countSent(sentUpdate, len(raw))
	}
	return messages
}

// NotifyJoin implements [memberlist.EventDelegate].
func (d *delegate) NotifyJoin(n *memberlist.Node) {
	if n.Name == d.known.name {
		return
	}
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	p, only := d.known.peerTable.join(n, time.Now())
	d.metrics.peerEvents.WithLabelValues(eventJoined).Inc()
	d.log.Info("peer joined", zap.String("peer", p.name), zap.Stringer("address", p.address))
	d.hooks.peer(p.name)
	if only {
		d.known.own.repeat()
	}
}

// NotifyLeave implements [memberlist.EventDelegate]: the peer has failed or left.
func (d *delegate) NotifyLeave(n *memberlist.Node) {
	if n.Name == d.known.name {
		return
	}
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	state := PeerFailed
	event := eventFailed
	if facts, ok := d.known.nodeInfo(n.Name); ok && facts.GetLeaving() {
		state = PeerLeft
		event = eventLeft
	}
	p := d.known.peerTable.leave(n.Name, state, time.Now())
	if p == nil {
		return
	}
	p.services = d.known.servicesOf(p)
	if state == PeerLeft {
		d.log.Info("peer left", zap.String("peer", p.name))
	} else {
		d.log.Warn("peer failed", zap.String("peer", p.name), zap.Stringer("address", p.address))
	}
	d.metrics.peerEvents.WithLabelValues(event).Inc()
	if d.known.peerTable.alive.Load() == 0 {
		d.outbox.clear() // The next peer gets all facts when it joins.
	}
	d.hooks.peer(p.name)
}

// NotifyUpdate implements [memberlist.EventDelegate].
func (d *delegate) NotifyUpdate(*memberlist.Node) {}

// NotifyAlive implements [memberlist.AliveDelegate]. It rejects a node whose address is outside the
// allowed networks, whichever peer has reported that node.
func (d *delegate) NotifyAlive(n *memberlist.Node) error {
	ip, ok := netip.AddrFromSlice(n.Addr)
	switch {
	case n.Name == d.known.name:
		return nil
	case wire.CheckName(n.Name) != nil || !ok:
		d.metrics.ignore(ignoredMalformed)
		return fmt.Errorf("%.40q at %v is not a valid node", n.Name, n.Addr)
	case !d.allowed.Allows(ip):
		d.metrics.ignore(ignoredCIDR)
		return fmt.Errorf("%v is not in any network of allowedCIDRs", ip)
	}
	return nil
}

// NotifyConflict implements [memberlist.ConflictDelegate]. A node that returns with another address has such a
// conflict with its dead predecessor, so [udpCheck.checkConflicts] reports it only if both respond.
func (d *delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	conflict := nameConflict{address: other.Address(), existing: existing.Address(), seen: time.Now()}
	if p := d.known.peerTable.peers[existing.Name]; p != nil {
		p.nameConflict = conflict
	}
	if existing.Name == d.known.name {
		d.known.peerTable.nameConflict = conflict
	}
}

// reportConflict counts and logs a conflict between two nodes that respond.
func (d *delegate) reportConflict(name string, conflict nameConflict) {
	d.metrics.conflicts.Inc()
	d.known.mu.Lock()
	defer d.known.mu.Unlock()
	if d.known.peerTable.logConflict(name, time.Now()) {
		d.log.Error("two nodes have the same name: change gossip.nodeName on one of them",
			zap.String("name", name), zap.String("address", conflict.existing), zap.String("other", conflict.address))
	}
}

// AckPayload implements [memberlist.PingDelegate].
func (d *delegate) AckPayload() []byte { return clockPayload(time.Now()) }

// NotifyPingComplete implements [memberlist.PingDelegate]: a packet reached the peer and its response came back.
func (d *delegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	d.compareClock(n.Name, payload, rtt)
	d.noteUDP(n.Name, UDPOK)
}
