package peering

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

const (
	// receiptTimeout is how long an operator waits for the peers: twice what a decision may
	// take to reach them.
	receiptTimeout = 2 * time.Second
	// saveTimeout is how long a receipt waits for the state file.
	saveTimeout = time.Second
	// maxUnconfirmed bounds the queue of peers' decisions that need a receipt. It overflows only when a
	// partition heals, and no operator is waiting for those receipts.
	maxUnconfirmed = 64
)

// onDecision schedules the application of a peer's decision, and queues a receipt if an operator may
// be waiting for one.
func (d *decisions) onDecision(i gossip.Decision) {
	byClient := i.Kind == gossip.Grant && i.Wanted != 0 && i.ApprovedBy == ""
	if !byClient && i.By != d.name {
		select {
		case d.unconfirmed <- i:
		default:
		}
	}
	d.signal()
}

// confirmation is a peer's decision, and the receipt that describes its local effect.
type confirmation struct {
	decision gossip.Decision
	receipt  gossip.Receipt
	applied  time.Time
}

// follow applies what the peers have decided, and queues the receipts.
func (d *decisions) follow() {
	queued := len(d.unconfirmed) // decisions that arrive later may be missed by this call
	d.decided()
	for range queued {
		i := <-d.unconfirmed
		now := time.Now()
		select {
		case d.applied <- confirmation{i, d.receipt(i, now), now}:
		default:
		}
	}
}

// keepConfirming sends each receipt when its decision is saved, or after [saveTimeout], until ctx
// ends. It has its own goroutine so that a slow disk delays no decision.
func (d *decisions) keepConfirming(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-d.applied:
			c.receipt.Unsaved = !d.saved(ctx, c.applied) || d.forgets(c.decision)
			c.receipt.FollowsPeople = true
			d.gossip.Confirm(c.decision, c.receipt)
		}
	}
}

// saved reports whether the state file is written within [saveTimeout] of when a decision was applied.
func (d *decisions) saved(ctx context.Context, applied time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, applied.Add(saveTimeout))
	defer cancel()
	return d.store.AwaitSaved(ctx)
}

// forgets reports whether a restart would restore access, because there is no state file.
func (d *decisions) forgets(i gossip.Decision) bool {
	return i.Kind == gossip.Revoke && i.On && !d.store.HasFile()
}

// receipt describes the local effect of a decision.
func (d *decisions) receipt(i gossip.Decision, now time.Time) (r gossip.Receipt) {
	early := i.Kind == gossip.Grant && i.At.Sub(now) > decision.MaxSkew
	switch {
	case i.On && (early || i.Expired(now)):
		r.Mistimed = true
	case i.Kind == gossip.Grant:
		r.Unknown = i.On && !d.granted(i.Request)
	case i.Kind != gossip.Remove:
		targets := d.configured().Targets(i)
		for _, target := range targets {
			e := d.effect(target)
			r.Ended += e.Ended
			r.Open += e.Open
			r.Used = r.Used || e.Used
			r.Similar = e.Similar // a revocation has one target
			r.OtherAccount = e.OtherAccount
		}
		r.Unknown = len(targets) == 0
	}
	return r
}

// Hosts waits a moment for the peers to confirm the decision about a target that was just made
// here, and reports what it has done on each host. It returns nil without gossip.
func (d *decisions) Hosts(ctx context.Context, kind gossip.DecisionKind, target string, here decision.Effect) *admin.Hosts {
	if d == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	unsaved := !d.saved(ctx, time.Now())
	receipts, silent := d.gossip.Receipts(ctx, kind, target)
	own := admin.HostEffect{
		Host: d.name, Ended: here.Ended, Open: here.Open, Used: here.Used, Similar: here.Similar, Unsaved: unsaved,
		OtherAccount: here.OtherAccount,
	}
	hosts := &admin.Hosts{Silent: silent, Applied: []admin.HostEffect{own}}
	for _, r := range receipts {
		hosts.Applied = append(hosts.Applied, admin.HostEffect{
			Host: r.Node, Unknown: r.Unknown, Ended: r.Ended, Open: r.Open, Used: r.Used,
			Unsaved: r.Unsaved, Mistimed: r.Mistimed, Similar: r.Similar, Outdated: !r.FollowsPeople, OtherAccount: r.OtherAccount,
		})
	}
	return hosts
}
