package replica

import (
	"maps"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

const (
	// KeepWithdrawn is how long a withdrawn grant is remembered, so that a node that was away does not
	// bring it back. No grant lasts longer. Other withdrawn decisions are remembered for 400 days.
	KeepWithdrawn = 7 * 24 * time.Hour
	// keepLifted is how long any other withdrawn decision is remembered, since it may have no end of its own. It
	// exceeds a year, so that restoring a yearly backup does not lock somebody out, or drain a server again.
	keepLifted = 400 * 24 * time.Hour
	// keepEnded is how long a decision is remembered after its end. Without this margin, nodes
	// whose clocks differ would keep sending the decision to each other. A longer margin would let an ended
	// revocation override a permanent one that its author has never seen.
	keepEnded = 24 * time.Hour
)

// Over reports whether d is so old that no node needs it. Such a decision is forgotten, and is not
// accepted from peers.
//
// The result depends on the times in d, not on when d arrived. Otherwise each node that restarts or
// joins would start counting again, and the nodes would pass d to each other forever. So wrong
// clocks matter. If the withdrawing node's clock is wrong, all nodes remember d for that much
// longer or shorter; if it is behind by the whole period, the withdrawal has no effect on
// other nodes. If another node's clock is wrong, that node forgets d earlier or later than its
// peers, which do not bring d back.
func Over(d *wire.Decision, now time.Time) bool {
	v, err := retained(d, now).Verdict()
	keep := keepLifted
	if d.GetKind() == wire.Decision_GRANT {
		keep = KeepWithdrawn
	}
	if err != nil || ended(v, now.Add(-keepEnded)) {
		return true
	}
	return !v.GetOn() && now.Sub(wire.Time(v.GetAtMs())) >= keep
}

// retained returns the form in which d is remembered. That is d, except for an access request that expired
// more than [keepEnded] ago. The request has replaced the record that the previous one was ended, and a node
// that was away could still bring that grant back. So the request turns into that withdrawal again.
//
// A state file may have forgotten the request, so that its node counts from 1 again, and the request itself would
// outrank the new ones. A withdrawal with the request's own counter would end an approval that this node has missed.
func retained(d *wire.Decision, now time.Time) *wire.Decision {
	if d.GetKind() != wire.Decision_GRANT || d.GetCounter() <= 1 {
		return d
	}
	v, err := d.Verdict()
	if err != nil || !ended(v, now.Add(-keepEnded)) {
		return d
	}
	return &wire.Decision{
		Kind: d.GetKind(), Target: d.GetTarget(), Counter: d.GetCounter() - 1, By: d.GetBy(),
		Body: wire.Body(&wire.Verdict{AtMs: v.GetAtMs(), Name: v.GetName()}),
	}
}

func ended(v *wire.Verdict, now time.Time) bool {
	until := wire.Time(v.GetUntilMs())
	return !until.IsZero() && !now.Before(until)
}

// Expire forgets the decisions that are [Over], and the facts of nodes that are gone. A fact is
// kept until ttl has passed both since it arrived and since its node went. presence reports whether
// a node is alive and, if not, since when.
func (r *Replica) Expire(now time.Time, ttl time.Duration, presence func(node string) (gone time.Time, alive bool)) {
	for node, known := range r.runs {
		gone, alive := presence(node)
		if alive {
			continue
		}
		maps.DeleteFunc(known.facts, func(_ Subject, h storedFact) bool {
			return now.Sub(h.heard) >= ttl && now.Sub(gone) >= ttl
		})
		if len(known.facts) == 0 {
			delete(r.runs, node)
		}
	}
	for target, d := range r.decisions {
		if Over(d, now) {
			delete(r.decisions, target)
		} else {
			r.decisions[target] = retained(d, now)
		}
	}
}
