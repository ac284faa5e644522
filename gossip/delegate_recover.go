package gossip

import (
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var (
	callbackGuard = guard.At("gossip callback")
	logGuard      = guard.At("gossip log")
)

// recoveringDelegate wraps the delegate for memberlist, which calls it on its own
// goroutines and does not recover from panics. A call that panics has no effect.
type recoveringDelegate struct{ to *delegate }

// NodeMeta implements [memberlist.Delegate].
func (s recoveringDelegate) NodeMeta(limit int) []byte { return s.to.NodeMeta(limit) }

// NotifyMsg implements [memberlist.Delegate].
func (s recoveringDelegate) NotifyMsg(raw []byte) { callbackGuard.Do(func() { s.to.NotifyMsg(raw) }) }

// LocalState implements [memberlist.Delegate].
func (s recoveringDelegate) LocalState(join bool) (raw []byte) {
	callbackGuard.Do(func() { raw = s.to.LocalState(join) })
	return raw
}

// MergeRemoteState implements [memberlist.Delegate].
func (s recoveringDelegate) MergeRemoteState(raw []byte, join bool) {
	callbackGuard.Do(func() { s.to.MergeRemoteState(raw, join) })
}

// GetBroadcasts implements [memberlist.Delegate].
func (s recoveringDelegate) GetBroadcasts(overhead, limit int) (news [][]byte) {
	callbackGuard.Do(func() { news = s.to.GetBroadcasts(overhead, limit) })
	return news
}

// NotifyJoin implements [memberlist.EventDelegate].
func (s recoveringDelegate) NotifyJoin(n *memberlist.Node) {
	callbackGuard.Do(func() { s.to.NotifyJoin(n) })
}

// NotifyLeave implements [memberlist.EventDelegate].
func (s recoveringDelegate) NotifyLeave(n *memberlist.Node) {
	callbackGuard.Do(func() { s.to.NotifyLeave(n) })
}

// NotifyUpdate implements [memberlist.EventDelegate].
func (s recoveringDelegate) NotifyUpdate(n *memberlist.Node) { s.to.NotifyUpdate(n) }

// NotifyAlive implements [memberlist.AliveDelegate]. After a panic it rejects the node, except for the
// local node, without which memberlist cannot start.
func (s recoveringDelegate) NotifyAlive(n *memberlist.Node) error {
	err := guard.ErrPanicked
	if callbackGuard.Do(func() { err = s.to.NotifyAlive(n) }) || n.Name != s.to.known.name {
		return err
	}
	return nil
}

// NotifyConflict implements [memberlist.ConflictDelegate].
func (s recoveringDelegate) NotifyConflict(existing, other *memberlist.Node) {
	callbackGuard.Do(func() { s.to.NotifyConflict(existing, other) })
}

// AckPayload implements [memberlist.PingDelegate].
func (s recoveringDelegate) AckPayload() []byte { return s.to.AckPayload() }

// NotifyPingComplete implements [memberlist.PingDelegate].
func (s recoveringDelegate) NotifyPingComplete(n *memberlist.Node, rtt time.Duration, payload []byte) {
	callbackGuard.Do(func() { s.to.NotifyPingComplete(n, rtt, payload) })
}
