package replica

import (
	"bytes"
	"cmp"
	"maps"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Target is what a decision is about. ID holds raw bytes, not hexadecimal digits.
type Target struct {
	Kind wire.Decision_Kind
	ID   string
}

// TargetOf returns what d is about.
func TargetOf(d *wire.Decision) Target { return Target{d.GetKind(), string(d.GetTarget())} }

// Decide merges an operator's decision, from this node or another. A full replica then forgets its oldest
// decision that is not in effect. The result is [Full] if that is d itself, or if there is none.
func (r *Replica) Decide(d *wire.Decision, now time.Time) Result {
	r.Count(d.GetCounter())
	d = retained(d, now)
	target := TargetOf(d)
	if before, ok := r.decisions[target]; ok {
		if order := compareDecisions(d, before); order < 0 {
			return Older
		} else if order == 0 {
			return Known
		}
	}
	r.decisions[target] = d
	if len(r.decisions) <= wire.MaxDecisions {
		return Changed
	}
	evicted := cmp.Or(r.oldestInactive(now), d)
	delete(r.decisions, TargetOf(evicted))
	if evicted == d {
		return Full
	}
	return Changed
}

// compareDecisions orders two decisions about the same target.
func compareDecisions(a, b *wire.Decision) int {
	return cmp.Or(
		cmp.Compare(a.GetCounter(), b.GetCounter()), cmp.Compare(step(a), step(b)),
		cmp.Compare(a.GetBy(), b.GetBy()), bytes.Compare(a.GetBody(), b.GetBody()),
	)
}

// step ranks decisions that have the same counter, as all decisions about one access request do. An ended
// grant outranks an active grant, which outranks a pending request, whatever each node knew when it
// decided. A pending request ranks by its number of approvals. A revocation or a drain outranks a
// withdrawal.
func step(d *wire.Decision) int {
	v, err := d.Verdict()
	switch grant := d.GetKind() == wire.Decision_GRANT; {
	case !grant && err == nil && v.GetOn():
		return 1
	case !grant:
		return 0
	case err != nil || !v.GetOn():
		return math.MaxInt
	case v.GetWantedMs() == 0:
		return math.MaxInt - 1
	case v.GetApprovedBy() == "":
		return 0
	}
	return 1 + strings.Count(v.GetApprovedBy(), ",")
}

// Counter returns the greatest counter of all decisions that were seen.
func (r *Replica) Counter() uint64 { return r.counter }

// Count notes the counter of a decision that was not merged, so that later ones
// outrank it at nodes that still know it.
func (r *Replica) Count(counter uint64) { r.counter = max(r.counter, counter) }

// Decision returns the winning decision about target, or nil.
func (r *Replica) Decision(target Target) *wire.Decision { return r.decisions[target] }

// Decisions returns the winning decision about each target, ordered by target.
func (r *Replica) Decisions() []*wire.Decision {
	return slices.SortedFunc(maps.Values(r.decisions), compareTargets)
}

func compareTargets(a, b *wire.Decision) int {
	return cmp.Or(cmp.Compare(a.GetKind(), b.GetKind()), bytes.Compare(a.GetTarget(), b.GetTarget()))
}

// oldestInactive returns the oldest decision that was withdrawn or has ended, or nil. All nodes must choose the
// same one, or they would send each other what they have forgotten forever.
func (r *Replica) oldestInactive(now time.Time) *wire.Decision {
	var oldest *wire.Decision
	var since uint64
	for _, d := range r.decisions {
		v, err := d.Verdict()
		if err == nil && v.GetOn() && !ended(v, now) {
			continue
		}
		at := v.GetAtMs() // counters of grants are not comparable with others
		if oldest == nil || cmp.Or(cmp.Compare(at, since), compareTargets(d, oldest)) < 0 {
			oldest = d
			since = at
		}
	}
	return oldest
}
