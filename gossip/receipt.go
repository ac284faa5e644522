package gossip

import (
	"context"
	"encoding/hex"
	"maps"
	"math"
	"net/netip"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Receipt says what a decision has done on a node.
type Receipt struct {
	// Node is the node that has applied the decision. [Mesh.Confirm] ignores this field.
	Node string
	// Unknown is true if the node's configuration does not have the target.
	Unknown bool
	// Ended counts the requests and streams that the decision has ended or moved.
	Ended int
	// Open counts the requests and streams that stay at a drained upstream until they end.
	Open int
	// Used is true if a revoked client has sent requests recently, or a drained upstream still gets requests.
	Used bool
	// Unsaved is true if the node could not write the decision to its state file.
	Unsaved bool
	// Mistimed is true if the decision has no effect because of the node's clock.
	Mistimed bool
	// Similar is a caller who is still served, and may be who a revocation means.
	Similar string
	// OtherAccount is a Unix user whom a revoked uid refuses, although it stands for another account.
	OtherAccount string
	// FollowsPeople is true if the node's revocations follow a person to another spelling, address or uid, and
	// know cutoffs of certificates. Those of v0.15.0 do not.
	FollowsPeople bool
}

// receiptTTL is how long receipts are collected after a decision.
const receiptTTL = time.Minute

// receipts holds the peers' receipts for this node's latest decision about one target.
// meshState.mu guards it.
type receipts struct {
	counter uint64
	atMs    uint64 // the decision's time; set only for a grant, whose steps all have the same counter
	since   time.Time
	byNode  map[string]Receipt
	changed chan struct{} // closed and replaced when a receipt arrives
}

// expect begins to collect the receipts for a decision of this node. The caller holds known.mu.
func (ds *decisions) expect(d *wire.Decision, now time.Time) {
	maps.DeleteFunc(ds.receipts, func(_ replica.Target, r *receipts) bool { return now.Sub(r.since) > receiptTTL })
	expected := &receipts{counter: d.GetCounter(), since: now, byNode: map[string]Receipt{}, changed: make(chan struct{})}
	if d.GetKind() == wire.Decision_GRANT {
		expected.atMs = wire.Milliseconds(now)
	}
	ds.receipts[replica.TargetOf(d)] = expected
}

// receive records a peer's receipt, if it is expected. The caller holds known.mu.
func (ds *decisions) receive(r *wire.Receipt) {
	all := ds.receipts[replica.TargetOf(&wire.Decision{Kind: r.GetKind(), Target: r.GetTarget()})]
	if all == nil || ds.known.peerTable.peers[r.GetNode()] == nil {
		return
	}
	timeDiffers := all.atMs != 0 && all.atMs != r.GetAtMs()
	if all.counter != r.GetCounter() || timeDiffers {
		return // The receipt is for another decision about this target.
	}
	all.byNode[r.GetNode()] = Receipt{
		Node: r.GetNode(), Unknown: r.GetUnknown(), Used: r.GetUsed(), Unsaved: r.GetUnsaved(), Mistimed: r.GetMistimed(),
		Ended: int(min(r.GetEnded(), math.MaxInt32)), Open: int(min(r.GetOpen(), math.MaxInt32)),
		Similar: wire.Cut(r.GetSimilar(), wire.MaxPerson), FollowsPeople: r.GetFollowsPeople(),
		OtherAccount: wire.Cut(r.GetOtherAccount(), wire.MaxPerson),
	}
	close(all.changed)
	all.changed = make(chan struct{})
}

// Confirm reports the local effect of a decision to the node that made it. Confirm does not
// wait, and a receipt that cannot be delivered is not sent again.
func (m *Mesh) Confirm(i Decision, r Receipt) {
	target, _ := hex.DecodeString(i.Target) // the peer ignores a receipt with an invalid target
	m.endpoint.sendTo(func(node string) bool { return node == i.By }, wire.Encode(&wire.Message{Receipt: &wire.Receipt{
		Node: m.name, Kind: enumNumber[DecisionKind, wire.Decision_Kind](kinds, i.Kind), Target: target, Counter: i.Counter,
		Unknown: r.Unknown, Ended: uint64(max(0, r.Ended)), Open: uint64(max(0, r.Open)), Used: r.Used,
		Unsaved: r.Unsaved, Mistimed: r.Mistimed, AtMs: wire.Milliseconds(i.At), Similar: wire.Cut(r.Similar, wire.MaxPerson),
		FollowsPeople: r.FollowsPeople, OtherAccount: wire.Cut(r.OtherAccount, wire.MaxPerson),
	}}))
}

// Receipts waits until all live peers have confirmed this node's latest decision about a target, or
// until ctx ends. got has their receipts. silent lists the peers that have sent none: first known
// peers by name, then the addresses of configured peers that cannot be joined, both sorted, then
// configured names that have never resolved, and then unknown nodes of [Options.Added]. A peer whose
// version has no receipts counts as silent. A removed peer is in neither result.
func (m *Mesh) Receipts(ctx context.Context, kind DecisionKind, target string) (got []Receipt, silent []string) {
	about := replica.TargetOf(encodeDecision(Decision{Kind: kind, Target: target}))
	added := m.options.Added()
	for {
		got, silent, more := m.decisions.collected(about, m.expected, added)
		if more == nil || ctx.Err() != nil {
			return got, silent
		}
		select {
		case <-more:
		case <-ctx.Done():
		}
	}
}

// collected returns what [Mesh.Receipts] would return now. more is closed when the next receipt
// arrives, and is nil if no further receipt is expected.
func (ds *decisions) collected(
	about replica.Target, peers *expectedPeers, added map[string]netip.Addr,
) (got []Receipt, silent []string, more <-chan struct{}) {
	ds.known.mu.Lock()
	defer ds.known.mu.Unlock()
	all := ds.receipts[about]
	if all == nil { // the decision has not been sent
		all = &receipts{}
	}
	missing, unresolved := peers.unreached()
	for _, p := range ds.known.peers(time.Now()) {
		expected := len(p.Services) > 0 || slices.Contains(missing, p.Address) || peers.vacant(p.Address) // even after it has left
		missing = slices.DeleteFunc(missing, func(address string) bool { return address == p.Address })
		if p.Removed {
			continue
		}
		r, confirmed := all.byNode[p.Name]
		switch {
		case confirmed:
			got = append(got, r)
		case p.State == PeerAlive:
			silent = append(silent, p.Name)
			more = all.changed
		case p.State == PeerFailed, expected:
			silent = append(silent, p.Name)
		}
	}
	return got, slices.Concat(silent, missing, unresolved, peers.unknown(added)), more
}
