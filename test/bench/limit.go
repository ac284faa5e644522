package main

import (
	_ "embed"
	"fmt"
	"io"
	"math"
	"strconv"
	"strings"
)

// relation says how a proxy's figure is compared with another's of the same round.
type relation string

const (
	alone relation = ""
	over  relation = " / "
	minus relation = " − "
)

const (
	// unlimited stands for no goal, or no limit.
	unlimited = math.MaxFloat64
	// recorded stands for the limit in limitsFile, which is at most headroom times the published median.
	recorded = -1
	headroom = 1.14

	limitsFile = "test/bench/limits.txt"
	limitsHead = "# The limits of make bench. -page only lowers them. To raise one, edit it, and add \"# the reason\" to its line.\n"
)

//go:embed limits.txt
var limitsText string

// limit is a comparison, and two bounds of its median over the rounds.
type limit struct {
	figure   string
	proxy    string
	relation relation
	other    string
	goal     float64 // what kuberelay aims at
	most     float64 // more is a regression, and fails -check
}

func (l limit) String() string { return l.figure + ", " + l.proxy + string(l.relation) + l.other }

// in returns the limit with its recorded bound in a part; 0 if the text of limitsFile has none.
func (l limit) in(part, text string) limit {
	if l.most == recorded {
		bound, _, _ := strings.Cut(l.entry(part, text), "#")
		l.most, _ = strconv.ParseFloat(strings.TrimSpace(bound), 64)
	}
	return l
}

// entry returns the limit's bound and comment in the text of limitsFile; "" if it has none.
func (l limit) entry(part, text string) string {
	_, rest, _ := strings.Cut(text, "\n"+part+": "+l.String()+" <= ")
	entry, _, _ := strings.Cut(rest, "\n")
	return entry
}

// limits returns the next text of limitsFile, in which no limit is higher than in the text before.
// parts are those of r.Tables, in the same order.
func (r *result) limits(parts []part, before string) string {
	lines := []string{limitsHead}
	for i, p := range parts {
		for _, l := range p.limits {
			if l.most != recorded {
				continue
			}
			entry, values := l.entry(p.name, before), l.values(r.Tables[i])
			next := fmt.Sprintf("%.3g", headroom*spreadOf(values).median)
			if rounded, _ := strconv.ParseFloat(next, 64); entry == "" || len(values) > 0 && rounded < l.in(p.name, before).most {
				entry = next
			}
			lines = append(lines, fmt.Sprintf("%s: %v <= %s\n", p.name, l, entry))
		}
	}
	return strings.Join(lines, "")
}

// imprecise returns the ratios with a limit whose medians need more rounds.
func (t *table) imprecise(limits []limit) (some []limit) {
	for _, l := range limits {
		if values := l.values(t); l.relation == over && l.most != unlimited && len(values) > 0 && uncertainty(values) > precision {
			some = append(some, l)
		}
	}
	return some
}

// values returns the compared figure of each round that both proxies have; none if one was not measured.
func (l limit) values(t *table) []float64 {
	ours, theirs := t.over(l.proxy, l.figure), t.over(l.other, l.figure)
	if l.relation == alone {
		return ours
	}
	ours = ours[:min(len(ours), len(theirs))]
	for i := range ours {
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
		l = l.in(t.Part, limitsText)
		values := l.values(t)
		if len(values) == 0 && l.most == unlimited {
			continue
		}
		s := spreadOf(values)
		line := fmt.Sprintf("%v = %v", l, s)
		if l.relation == over && len(values) > 1 {
			line += fmt.Sprintf(" ±%.0f%% in %d rounds", 100*uncertainty(values), len(values))
		}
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
