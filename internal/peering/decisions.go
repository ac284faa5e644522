package peering

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// ErrNotSent is the error of a decision that took effect on this host only.
var ErrNotSent = errors.New("applied on this host, but not sent to the others")

// decisions exchanges operators' decisions with the peers, and confirms the peers' decisions with receipts.
type decisions struct {
	gossip *gossip.Mesh
	name   string // this host's
	log    *zap.Logger
	pulse  stall.Subject
	store  *decision.Store

	decided    func()                                // see [Options]
	effect     func(decision.Target) decision.Effect // see [Options]
	granted    func(request string) bool             // see [Options]
	configured func() *known
	settled    func([]gossip.Decision) // gets the decisions of all hosts after each exchange

	due         chan struct{}        // cap 1: decided has to be called
	unconfirmed chan gossip.Decision // decisions of peers that need a receipt
	applied     chan confirmation    // receipts that wait for the state file
	joined      atomic.Bool          // the decisions of some peer are known
	unsent      atomic.Int64         // the number of unsent decisions that was last logged

	// The decisions that had waited for the first peer, and when they were sent. The caller of Exchange guards them.
	waited []gossip.Decision
	sentAt time.Time
}

// concurrentFor is for how long after sending the decisions that had waited a host assumes that its peers have
// not seen them. A peer that has waited too sends its own at the same moment.
const concurrentFor = 5 * time.Second

// Exchange sends this host's pending decisions to the peers, and merges the peers' decisions into the
// [decision.Store]. The caller holds the lock on decisions, and then applies the store's changes. If some
// decisions cannot be sent, the error wraps [ErrNotSent], and the next exchange retries them.
func (d *decisions) Exchange() error {
	if d == nil {
		return nil
	}
	pending := d.store.Snapshot().Pending
	if !d.joined.Load() { // nothing is sent before the peers' decisions are known
		d.settle(pending)
		return nil
	}
	var unsent []gossip.Decision
	var problems []error
	for _, i := range d.toSend(pending, time.Now()) {
		if _, err := d.gossip.Decide(i); err != nil {
			unsent = append(unsent, i)
			problems = append(problems, err)
		}
	}
	d.settle(unsent)
	if len(problems) == 0 {
		d.unsent.Store(0)
		return nil
	}
	return fmt.Errorf("%w: %w", ErrNotSent, problems[0])
}

// toSend returns the decisions to send now, in order. Those that had waited are sent again if a peer's concurrent
// revocation has shortened them.
func (d *decisions) toSend(pending []gossip.Decision, now time.Time) []gossip.Decision {
	first := d.sentAt.IsZero()
	if first {
		d.sentAt = now
	} else if now.Sub(d.sentAt) > concurrentFor {
		d.waited = nil
	}
	if len(pending)+len(d.waited) == 0 {
		return nil
	}
	peers := d.gossip.Export()
	send := decision.ToSend(pending, peers, now)
	if first {
		d.waited = send
		return send
	}
	d.waited = slices.DeleteFunc(d.waited, func(old gossip.Decision) bool { // an operator has changed it since
		return slices.ContainsFunc(pending, func(i gossip.Decision) bool { return i.Target == old.Target })
	})
	return append(send, decision.Shortened(d.waited, peers, d.name, now)...)
}

// Follow merges the peers' decisions as [Mesh.Exchange] does, but sends nothing.
func (d *decisions) Follow() {
	if d != nil {
		d.settle(d.store.Snapshot().Pending)
	}
}

func (d *decisions) settle(pending []gossip.Decision) {
	if err := d.gossip.Import(d.store.TakeRestored()); err != nil {
		d.log.Warn("cannot send some revocations of a backup to peers", zap.Error(err))
	}
	decided := d.gossip.Export()
	k := &d.configured().Known
	if named := d.store.Snapshot().NameRevocations(decided, k, time.Now()); len(named) > 0 {
		if err := d.gossip.Import(named); err != nil {
			d.log.Warn("cannot send the names of some revoked clients to peers", zap.Error(err))
		}
		decided = d.gossip.Export()
	}
	if longer := d.store.Snapshot().ShareRecords(decided, time.Now()); len(longer) > 0 {
		if err := d.gossip.Import(longer); err != nil {
			d.log.Warn("cannot send the records of some revocations to peers", zap.Error(err))
		}
		decided = d.gossip.Export()
	}
	d.settled(decided)
	d.store.Settle(decided, pending, k)
	if len(d.store.Snapshot().Pending) > len(pending) { // a peer's revocation has ended grants
		d.signal()
	}
}

// ExchangeSoon schedules a call of [Options].Decided, which exchanges decisions.
func (d *decisions) ExchangeSoon() {
	if d != nil {
		d.signal()
	}
}

// LogUnsent logs the error of an [Mesh.Exchange] that no operator waits for, whenever
// the number of unsent decisions has changed.
func (d *decisions) LogUnsent(err error) {
	if err == nil {
		return
	}
	if n := int64(len(d.store.Snapshot().Pending)); d.unsent.Swap(n) != n {
		d.log.Error("decisions not yet sent to peers", zap.Int64("decisions", n), zap.Error(err))
	}
}

// decisionTimeout is how long a decision may take, as it may have to wait for a reload.
const decisionTimeout = 20 * time.Second

// keepFollowing applies the peers' decisions as they arrive, until ctx ends.
func (d *decisions) keepFollowing(ctx context.Context) {
	d.signal() // after a panic, the interrupted exchange is repeated
	beat := d.pulse.Beat("decisions of peers")
	defer beat.End()
	for {
		beat.Rest()
		select {
		case <-ctx.Done():
			return
		case <-d.due:
			beat.Within(decisionTimeout)
		}
		d.follow()
	}
}

func (d *decisions) onJoin() {
	d.joined.Store(true)
	d.signal()
}

func (d *decisions) signal() {
	select {
	case d.due <- struct{}{}:
	default:
	}
}

// LogChange logs a decision that took effect here, if another host made it.
func (d *decisions) LogChange(c decision.Change) {
	if d == nil || c.By == "" || c.By == d.name {
		return
	}
	fields := []zap.Field{
		zap.String("kind", string(c.Kind)), zap.Bool("on", c.On),
		zap.String("by", c.By), zap.String("reason", c.Reason),
	}
	if c.Kind == gossip.Revoke {
		fields = append(fields, zap.String("client", c.Client))
	} else {
		fields = append(fields, zap.String("cluster", c.Cluster), zap.String("upstream", c.Upstream))
	}
	d.log.Info("applied a decision of another host", fields...)
}

const (
	// joinWait is how long a starting host waits for its peers' decisions before it serves clients.
	joinWait = 2 * time.Second
	// uninformedFor is how long a host without those decisions asks clients to prefer other hosts.
	// There is a limit because its peers may be gone for good.
	uninformedFor = 30 * time.Second
)

// AwaitDecisions returns when the decisions of some peer are in force here, after [joinWait], or
// when ctx ends. Gossip has to be enabled.
func (d *decisions) AwaitDecisions(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, joinWait)
	defer cancel()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !d.joined.Load() {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
	d.decided()
}

// Informed reports whether this host has the decisions of a live peer that has not lost its state.
func (d *decisions) Informed() bool {
	return d != nil && d.joined.Load() && slices.ContainsFunc(d.gossip.Snapshot().Peers, func(p gossip.Peer) bool {
		return p.State == gossip.PeerAlive && !p.Started.IsZero() && !p.StateLost
	})
}

// Uninformed reports whether this host, which started at the given time, may still lack revocations that
// were made while it was down. Gossip has to be enabled.
func (d *decisions) Uninformed(started time.Time) bool {
	return !d.joined.Load() && time.Since(started) < uninformedFor
}
