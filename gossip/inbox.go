package gossip

import (
	"encoding/hex"
	"time"

	"google.golang.org/protobuf/proto"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// inbox merges the facts and decisions that peers send. meshState.mu guards it.
type inbox struct {
	known   *meshState
	outbox  *outbox
	hooks   *hooks
	metrics *metrics
	joined  bool // the first full state sync with a peer is done
}

// mergeUpdate merges a change that a peer has broadcast, and forwards it if it is new to this node.
func (i *inbox) mergeUpdate(msg *wire.Message) { i.merge(msg, true, true) }

// mergeFullState merges a peer's full state. msg begins with the peer's own facts. join is true if one of
// the two nodes has just joined the other.
func (i *inbox) mergeFullState(msg *wire.Message, join bool) {
	// The first sync may be a periodic one, if the peer has not noticed this node's restart.
	first := !i.joined && len(msg.GetRecords()) > 0 && msg.GetRecords()[0].GetNode() != i.known.name
	i.joined = i.joined || first
	// Do not forward the state received on the first join: the other peers already have it.
	forward := !first || !join
	i.merge(msg, false, forward)
	if first {
		i.hooks.join()
	}
}

// merge puts msg into the replica, and reports the changes to the hooks. With forward, it also sends them
// to the other peers. isUpdate is false for a full state sync.
func (i *inbox) merge(msg *wire.Message, isUpdate, forward bool) {
	now := time.Now()
	for _, r := range msg.GetRecords() {
		node := r.GetNode()
		for _, f := range r.GetFacts() {
			if node == i.known.name {
				i.known.own.mergeOwn(r.GetEpoch(), f, isUpdate, now)
				continue
			}
			before := i.known.replica.Fact(node, replica.SubjectOf(f))
			result := i.known.replica.Merge(node, r.GetEpoch(), f, now)
			i.metrics.countMerged(result)
			if result != replica.Changed {
				continue
			}
			// Load changes constantly, so a change of load alone spreads only through full state syncs.
			if important := i.factChanged(node, before, f, now); forward && (important || isUpdate) {
				i.outbox.fact(node, r.GetEpoch(), f)
			}
		}
	}
	for _, d := range msg.GetDecisions() {
		i.decision(d, forward, now)
	}
}

// factChanged queues the hooks for a peer's new fact, and reports whether more than the load has
// changed. before is the fact that f has replaced, or nil.
func (i *inbox) factChanged(node string, before, f *wire.Fact, now time.Time) (important bool) {
	p := i.known.peerTable.peers[node]
	if p != nil {
		p.heard = now
	}
	switch f.GetKind() {
	case wire.Fact_OBSERVATION:
		if i.known.configured(hex.EncodeToString(f.GetUpstream())) {
			i.hooks.observation(node, replica.SubjectOf(f))
		} else {
			i.metrics.ignore(ignoredUpstream)
		}
	case wire.Fact_NODE_INFO:
		if p == nil {
			return true
		}
		if !p.describe(before, f) {
			return false
		}
		i.hooks.peer(node)
	case wire.Fact_SERVICE:
		if _, err := f.Service(); err != nil && !isWithdrawn(f) {
			i.metrics.ignore(ignoredMalformed)
		}
		i.hooks.peer(node)
	case wire.Fact_BEACON, wire.Fact_CONFIGURATION, wire.Fact_READINESS: // they have no hook
	default:
		i.metrics.ignore(ignoredKind)
	}
	return true
}

// describe notes what a peer publishes about itself, and reports whether more than
// the load has changed.
func (p *peer) describe(before, f *wire.Fact) (changed bool) {
	facts, err := f.NodeInfo()
	if err != nil {
		return false
	}
	if facts.GetLeaving() && p.state == PeerFailed {
		p.state = PeerLeft // Its announcement arrived after memberlist had reported it gone.
	}
	if before == nil {
		return true
	}
	previous, err := before.NodeInfo()
	if err != nil {
		return true
	}
	previous.InFlight = facts.GetInFlight()
	previous.Streams = facts.GetStreams()
	return !proto.Equal(previous, facts)
}

// decision merges a decision that an operator has made on another node.
func (i *inbox) decision(d *wire.Decision, forward bool, now time.Time) {
	if replica.Over(d, now) {
		i.known.replica.Count(d.GetCounter())
		i.metrics.ignore(ignoredExpired)
		return
	}
	result := i.known.replica.Decide(d, now)
	i.metrics.countMerged(result)
	if result != replica.Changed {
		return
	}
	if int(d.GetKind()) < len(kinds) {
		i.hooks.removal(d)
		i.hooks.decision(replica.TargetOf(d))
	} else {
		i.metrics.ignore(ignoredKind)
	}
	if forward {
		i.outbox.decision(d)
	}
}
