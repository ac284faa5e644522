package daemon

import (
	"slices"

	"github.com/kuberelay/kuberelay/internal/daemon/decision"
)

// maxRefusals is how many refusals a host remembers, for those who ask.
const maxRefusals = 100

// refusal is that an operator has denied a request on this host, or ended what it had granted.
type refusal struct {
	request string
	name    decision.GrantName
	reason  string // may be empty
}

// refuse remembers a refusal, and forgets the oldest beyond the limit. decisions.deciding is held.
func (g *grants) refuse(r refusal) {
	all := append(slices.Clone(g.refusals()), r)
	all = all[max(0, len(all)-maxRefusals):]
	g.refused.Store(&all)
}

func (g *grants) refusals() []refusal {
	if all := g.refused.Load(); all != nil {
		return *all
	}
	return nil
}

// refusal returns the latest refusal that matches; the zero value if there is none.
func (g *grants) refusal(matches func(refusal) bool) (last refusal) {
	for _, r := range g.refusals() {
		if matches(r) {
			last = r
		}
	}
	return last
}
