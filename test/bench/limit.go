package main

import (
	"fmt"
	"io"
	"math"
)

// relation says how a proxy's figure is compared with another's of the same round.
type relation string

const (
	alone relation = ""
	over  relation = " / "
	minus relation = " − "
)

// unlimited stands for no goal, or no limit.
const unlimited = math.MaxFloat64

// limit is a comparison, and two bounds of its median over the rounds.
type limit struct {
	figure   string
	proxy    string
	relation relation
	other    string
	goal     float64 // what kuberelay aims at
	most     float64 // what was measured, with room for noise: more is a regression, and fails -check
}

func (l limit) String() string { return l.figure + ", " + l.proxy + string(l.relation) + l.other }

// values returns the compared figure of each round; none if a proxy was not measured.
func (l limit) values(t *table) []float64 {
	ours, theirs := t.over(l.proxy, l.figure), t.over(l.other, l.figure)
	if l.relation != alone && len(ours) != len(theirs) {
		return nil
	}
	for i := range theirs {
		if l.relation == over {
			ours[i] /= theirs[i]
		} else {
			ours[i] -= theirs[i]
		}
	}
	return ours
}

// judge prints the comparisons, and returns the limits that were missed. A limit that could
// not be measured is among them; a goal that is not met is only printed.
func (t *table) judge(out io.Writer, limits []limit) (missed []string) {
	for _, l := range limits {
		values := l.values(t)
		if len(values) == 0 && l.most == unlimited {
			continue
		}
		s := spreadOf(values)
		line := fmt.Sprintf("%v = %v", l, s)
		if l.goal != unlimited {
			line += fmt.Sprintf(", goal %v", l.goal)
		}
		if s.median > l.goal {
			line += " (not met)"
		}
		if l.most != unlimited {
			line += fmt.Sprintf(", limit %v", l.most)
		}
		if len(values) == 0 {
			line = l.String() + ": not measured"
		}
		if len(values) == 0 || s.median > l.most {
			missed = append(missed, t.Part+": "+line)
			line += "  MISSED"
		}
		fmt.Fprintln(out, "  "+line)
	}
	return missed
}
