package grant

import (
	"slices"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/decision"
)

// maxRefusals is how many refusals a host remembers, so that clients can read the reasons.
const maxRefusals = 100

// refusal records that an approver has denied a request, or ended a grant, on this host.
type refusal struct {
	request string
	name    decision.GrantName
	reason  string // may be empty
}

// refusals are the most recent refusals. The zero value is ready.
type refusals struct {
	list atomic.Pointer[[]refusal] // oldest first
}

// add remembers a refusal, and forgets the oldest beyond the limit. The lock on decisions is held.
func (r *refusals) add(next refusal) {
	all := append(slices.Clone(r.all()), next)
	all = all[max(0, len(all)-maxRefusals):]
	r.list.Store(&all)
}

func (r *refusals) all() []refusal {
	if all := r.list.Load(); all != nil {
		return *all
	}
	return nil
}

// last returns the latest refusal that matches; the zero value if there is none.
func (r *refusals) last(matches func(refusal) bool) refusal {
	for _, one := range slices.Backward(r.all()) {
		if matches(one) {
			return one
		}
	}
	return refusal{}
}
