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
	// maxUnconfirmed is how many decisions of peers can wait for their receipts. More come
	// at once only when a partition ends, and nobody waits for those.
	maxUnconfirmed = 64
)

// onIntent has a peer's decision applied, and confirmed if an operator may be waiting.
func (m *Mesh) onIntent(i gossip.Intent) {
	if i.Kind != gossip.Grant && i.By != m.name {
		select {
		case m.unconfirmed <- i:
		default:
		}
	}
	m.signal()
}

// follow applies what the peers have decided, and sends them the receipts.
func (m *Mesh) follow() {
	due := len(m.unconfirmed) // later ones may come too late for Decided
	m.options.Decided()
	for range due {
		i := <-m.unconfirmed
		m.gossip.Confirm(i, m.known.Load().receipt(i, m.options.Effect))
	}
}

// receipt says what a decision has done here.
func (k *known) receipt(i gossip.Intent, effect func(decision.Target) decision.Effect) (r gossip.Receipt) {
	targets := k.Targets(i)
	for _, target := range targets {
		e := effect(target)
		r.Ended, r.Open, r.Used = r.Ended+e.Ended, r.Open+e.Open, r.Used || e.Used
	}
	r.Unknown = len(targets) == 0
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
	receipts, silent := m.gossip.Receipts(ctx, kind, target)
	hosts := &admin.Hosts{Silent: silent, Applied: []admin.HostEffect{{Host: m.name, Ended: here.Ended, Open: here.Open, Used: here.Used}}}
	for _, r := range receipts {
		hosts.Applied = append(hosts.Applied, admin.HostEffect{Host: r.Node, Unknown: r.Unknown, Ended: r.Ended, Open: r.Open, Used: r.Used})
	}
	return hosts
}
