package gossip

import (
	"context"
	"encoding/hex"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Receipt says what a decision has done on a node.
type Receipt struct {
	// Node has applied the decision. [Mesh.Confirm] ignores the field.
	Node string
	// Unknown is true if the node's configuration does not have the target.
	Unknown bool
	// Ended counts the requests and streams that the decision has ended or moved.
	Ended int
	// Open counts those that stay at a drained upstream until they end.
	Open int
	// Used is true if a revoked client has called lately, or a drained upstream still gets
	// requests.
	Used bool
	// Unsaved is true if the node could not write the decision to its state file.
	Unsaved bool
	// Mistimed is true if the decision has no effect because of the node's clock.
	Mistimed bool
}

// receiptsKept is for how long after a decision its receipts are collected.
const receiptsKept = time.Minute

// receipts holds the peers' receipts for this node's latest decision about one target.
// meshState.mu guards it.
type receipts struct {
	counter uint64
	atMs    uint64 // of the decision, if it is a step of a grant: all steps have the same counter
	since   time.Time
	byNode  map[string]Receipt
	changed chan struct{} // closed and replaced when a receipt arrives
}

// expect begins to collect the receipts of a decision of this node. known.mu is held.
func (ds *decisions) expect(d *wire.Decision, now time.Time) {
	maps.DeleteFunc(ds.receipts, func(_ replica.Target, r *receipts) bool { return now.Sub(r.since) > receiptsKept })
	expected := &receipts{counter: d.GetCounter(), since: now, byNode: map[string]Receipt{}, changed: make(chan struct{})}
	if d.GetKind() == wire.Decision_GRANT {
		expected.atMs = wire.Milliseconds(now)
	}
	ds.receipts[replica.TargetOf(d)] = expected
}

// receive takes a peer's receipt, if it is expected. known.mu is held.
func (ds *decisions) receive(r *wire.Receipt) {
	all := ds.receipts[replica.TargetOf(&wire.Decision{Kind: r.GetKind(), Target: r.GetTarget()})]
	if all == nil || all.counter != r.GetCounter() || all.atMs != 0 && all.atMs != r.GetAtMs() || ds.known.peerTable.peers[r.GetNode()] == nil {
		return
	}
	all.byNode[r.GetNode()] = Receipt{
		Node: r.GetNode(), Unknown: r.GetUnknown(), Used: r.GetUsed(), Unsaved: r.GetUnsaved(), Mistimed: r.GetMistimed(),
		Ended: int(min(r.GetEnded(), math.MaxInt32)), Open: int(min(r.GetOpen(), math.MaxInt32)),
	}
	close(all.changed)
	all.changed = make(chan struct{})
}

// Confirm reports the local effect of a decision to the node that made it. Confirm does not
// wait, and a receipt that cannot be delivered is not sent again.
func (m *Mesh) Confirm(i Intent, r Receipt) {
	target, _ := hex.DecodeString(i.Target) // the peer refuses one that is not an ID
	m.endpoint.sendTo(func(node string) bool { return node == i.By }, wire.Encode(&wire.Message{Receipt: &wire.Receipt{
		Node: m.name, Kind: numberFor[IntentKind, wire.Decision_Kind](kinds, i.Kind), Target: target, Counter: i.Counter,
		Unknown: r.Unknown, Ended: uint64(max(0, r.Ended)), Open: uint64(max(0, r.Open)), Used: r.Used,
		Unsaved: r.Unsaved, Mistimed: r.Mistimed, AtMs: wire.Milliseconds(i.At),
	}}))
}

// Receipts waits until all live peers have confirmed the decision about a target that this
// node has just made, or until ctx ends. It returns their receipts, and who has sent none: peers
// by name, and configured ones that cannot be joined by address. Both are sorted. A peer of a
// version without receipts is among the silent ones. A removed peer is in neither list.
func (m *Mesh) Receipts(ctx context.Context, kind IntentKind, target string) (got []Receipt, silent []string) {
	about := replica.TargetOf(encodeIntent(Intent{Kind: kind, Target: target}))
	for {
		got, silent, more := m.decisions.collected(about, m.expected)
		if more == nil || ctx.Err() != nil {
			return got, silent
		}
		select {
		case <-more:
		case <-ctx.Done():
		}
	}
}

// collected is what [Mesh.Receipts] would return now. more is closed when the next receipt
// arrives; nil: none is expected.
func (ds *decisions) collected(about replica.Target, peers *expectedPeers) (got []Receipt, silent []string, more <-chan struct{}) {
	ds.known.mu.Lock()
	defer ds.known.mu.Unlock()
	all := ds.receipts[about]
	if all == nil { // the decision has not been sent
		all = &receipts{}
	}
	missing := peers.missing()
	for _, p := range ds.known.peers(time.Now()) {
		expected := len(p.Services) > 0 || slices.Contains(missing, p.Address) // even after it has left
		missing = slices.DeleteFunc(missing, func(address string) bool { return address == p.Address })
		r, confirmed := all.byNode[p.Name]
		switch {
		case p.Removed:
		case confirmed:
			got = append(got, r)
		case p.State == PeerAlive:
			silent, more = append(silent, p.Name), all.changed
		case p.State == PeerFailed, expected:
			silent = append(silent, p.Name)
		}
	}
	return got, append(silent, missing...), more
}
