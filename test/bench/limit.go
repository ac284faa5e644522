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

// unlimited is the limit of a comparison that is only printed.
const unlimited = math.MaxFloat64

// limit is what -check allows of the median over the rounds.
type limit struct {
	figure   string
	proxy    string
	relation relation
	other    string
	most     float64
}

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

// judge prints the comparisons, and returns the limits that were missed. One that could
// not be measured is among them.
func (t *table) judge(out io.Writer, limits []limit) (missed []string) {
	for _, l := range limits {
		values := l.values(t)
		line := l.figure + ", " + l.proxy + string(l.relation) + l.other
		s := spreadOf(values)
		switch {
		case len(values) == 0 && l.most == unlimited:
			continue
		case len(values) == 0:
			line += ": not measured"
		case l.most == unlimited:
			line += fmt.Sprintf(" = %v", s)
		default:
			line += fmt.Sprintf(" = %v, limit %v", s, l.most)
		}
		if met := len(values) > 0 && s.median <= l.most; !met && l.most != unlimited {
			missed = append(missed, t.Part+": "+line)
			line += "  MISSED"
		}
		fmt.Fprintln(out, "  "+line)
	}
	return missed
}
