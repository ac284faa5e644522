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
	// maxUnconfirmed is how many decisions of peers can wait for their receipts. More come
	// at once only when a partition ends, and nobody waits for those.
	maxUnconfirmed = 64
)

// onIntent has a peer's decision applied, and confirmed if an operator may be waiting.
func (m *Mesh) onIntent(i gossip.Intent) {
	byClient := i.Kind == gossip.Grant && i.Wanted != 0 && i.ApprovedBy == ""
	if !byClient && i.By != m.name {
		select {
		case m.unconfirmed <- i:
		default:
		}
	}
	m.signal()
}

// confirmation is a decision of a peer with what it has done here.
type confirmation struct {
	decision gossip.Intent
	receipt  gossip.Receipt
	applied  time.Time
}

// follow applies what the peers have decided, and queues the receipts.
func follow(m *Mesh) {
	due := len(m.unconfirmed) // later ones may come too late for Decided
	m.options.Decided()
	for range due {
		i, now := <-m.unconfirmed, time.Now()
		select {
		case m.applied <- confirmation{i, receipt(m, i, now), now}:
		default:
		}
	}
}

// keepConfirming sends each receipt when its decision is saved, or after [saveTimeout], until ctx
// ends. It has its own goroutine so that a slow disk delays no decision.
func keepConfirming(ctx context.Context, m *Mesh) {
	for {
		select {
		case <-ctx.Done():
			return
		case c := <-m.applied:
			c.receipt.Unsaved = !saved(ctx, m, c.applied)
			m.gossip.Confirm(c.decision, c.receipt)
		}
	}
}

// saved reports whether a decision that was applied at a time reaches the state file in time.
func saved(ctx context.Context, m *Mesh, applied time.Time) bool {
	ctx, cancel := context.WithDeadline(ctx, applied.Add(saveTimeout))
	defer cancel()
	return m.options.Decisions.AwaitSaved(ctx)
}

// receipt says what a decision has done here.
func receipt(m *Mesh, i gossip.Intent, now time.Time) (r gossip.Receipt) {
	early := i.Kind == gossip.Grant && i.At.Sub(now) > decision.MaxSkew
	switch {
	case i.On && (early || i.Expired(now)):
		r.Mistimed = true
	case i.Kind == gossip.Grant:
		r.Unknown = i.On && !m.options.Granted(i.Request)
	case i.Kind != gossip.Remove:
		targets := m.known.Load().Targets(i)
		for _, target := range targets {
			e := m.options.Effect(target)
			r.Ended, r.Open, r.Used = r.Ended+e.Ended, r.Open+e.Open, r.Used || e.Used
		}
		r.Unknown = len(targets) == 0
	}
	return r
}

// Hosts waits a moment for the peers to confirm the decision about a target that was just made
// here, and reports what it has done on each host. It returns nil without gossip.
func (m *Mesh) Hosts(ctx context.Context, kind gossip.IntentKind, target string, here decision.Effect) *admin.Hosts {
	if m == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, receiptTimeout)
	defer cancel()
	unsaved := !saved(ctx, m, time.Now())
	receipts, silent := m.gossip.Receipts(ctx, kind, target)
	hosts := &admin.Hosts{Silent: silent, Applied: []admin.HostEffect{{Host: m.name, Ended: here.Ended, Open: here.Open, Used: here.Used, Unsaved: unsaved}}}
	for _, r := range receipts {
		hosts.Applied = append(hosts.Applied, admin.HostEffect{
			Host: r.Node, Unknown: r.Unknown, Ended: r.Ended, Open: r.Open, Used: r.Used, Unsaved: r.Unsaved, Mistimed: r.Mistimed,
		})
	}
	return hosts
}
