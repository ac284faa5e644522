package decision

import (
	"slices"
	"time"
)

// Step is what has become of a request for a grant.
type Step struct {
	Name StepName
	Grant
}

// StepName is one of the constants.
type StepName string

// The steps of a grant on request.
const (
	Requested StepName = "requested" // it waits for approvals
	Granted   StepName = "granted"   // it is in effect
	Refused   StepName = "refused"   // by an operator, or nobody has approved it in time
	Ended     StepName = "ended"     // its time is over, or somebody has ended it
)

// Steps lists what has happened between two states of the grants. An approval that is not the
// last one is no step.
func Steps(before, now []Grant) (all []Step) {
	had := make(map[string]Grant, len(before))
	for _, g := range before {
		had[g.ID] = g
	}
	for _, g := range now {
		was, known := had[g.ID]
		delete(had, g.ID)
		switch {
		case known && was.Wanted == 0 && g.Wanted > 0:
			all = append(all, Step{Ended, was})
		case g.Wanted == 0 && (!known || was.Wanted > 0):
			all = append(all, Step{Granted, g})
		case !known:
			all = append(all, Step{Requested, g})
		}
	}
	for _, g := range before {
		if _, gone := had[g.ID]; !gone {
			continue
		}
		name := Ended
		if g.Wanted > 0 {
			name = Refused
		}
		all = append(all, Step{name, g})
	}
	return all
}

// Approve adds an operator's approval, and puts the grant into effect if that was the last
// one that it needs. Without an operator, it needs none.
func (g Grant) Approve(operator string, needs int, now time.Time) Grant {
	if operator != "" {
		g.ApprovedBy = append(slices.Clone(g.ApprovedBy), operator)
	}
	if len(g.ApprovedBy) >= needs {
		g.Until, g.Wanted = now.Add(g.Wanted), 0
	}
	return g
}
