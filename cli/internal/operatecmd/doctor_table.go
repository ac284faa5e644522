package operatecmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/doctor"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// signs mark the verdicts.
var signs = map[doctor.Verdict]string{doctor.OK: "✓", doctor.Warning: "!", doctor.Failed: "✗"}

// findingsTable renders findings as text: grouped by subject, each with its verdict and advice. Those of several
// subjects that share their advice follow together, and then the totals.
func findingsTable(found []doctor.Finding) string {
	width := 0
	counts := make(map[doctor.Verdict]int)
	for _, f := range found {
		width = max(width, len(f.Check))
		counts[f.Verdict]++
	}
	groups := withSharedAdvice(found)
	var b strings.Builder
	previous := ""
	for i, f := range found {
		if i == 0 || f.Of != found[i-1].Of {
			if i > 0 {
				b.WriteString("\n")
			}
			b.WriteString(message.OneLine(f.Of) + "\n")
			previous = ""
		}
		group := slices.IndexFunc(groups, func(same []doctor.Finding) bool { return same[0].Do == f.Do })
		if group >= 0 {
			f.Text = fmt.Sprintf("see [%d] below", group+1)
		}
		line := fmt.Sprintf("  %s %-*s  %s\n", signs[f.Verdict], width, f.Check, message.OneLine(f.Text))
		if group < 0 || line != previous {
			b.WriteString(line)
		}
		previous = line
		if repeated := i+1 < len(found) && found[i+1].Do == f.Do; group < 0 && f.Do != "" && !repeated {
			fmt.Fprintf(&b, "    %*s→ %s\n", width+2, "", message.OneLine(f.Do))
		}
	}
	for i, same := range groups {
		fmt.Fprintf(&b, "\n[%d] %d findings with one remedy\n", i+1, len(same))
		writeSharedAdvice(&b, same)
	}
	fmt.Fprintf(&b, "\n%s: %d ok, %s, %d failed\n", message.Count(len(found), "check"),
		counts[doctor.OK], message.Count(counts[doctor.Warning], "warning"), counts[doctor.Failed])
	return b.String()
}

// withSharedAdvice returns each group of findings that have the same advice, and several subjects.
func withSharedAdvice(found []doctor.Finding) [][]doctor.Finding {
	groups := groupBy(found, func(f doctor.Finding) string { return f.Do })
	return slices.DeleteFunc(groups, func(same []doctor.Finding) bool {
		return same[0].Do == "" || !slices.ContainsFunc(same, func(f doctor.Finding) bool { return f.Of != same[0].Of })
	})
}

// writeSharedAdvice writes each text once, with its subjects and its worst verdict, and then the advice.
func writeSharedAdvice(b *strings.Builder, found []doctor.Finding) {
	for _, same := range groupBy(found, func(f doctor.Finding) string { return f.Text }) {
		verdict := same[0].Verdict
		var subjects []string
		for _, f := range same {
			subjects = append(subjects, f.Of)
			if f.Verdict == doctor.Failed {
				verdict = doctor.Failed
			}
		}
		fmt.Fprintf(b, "  %s %s: %s\n", signs[verdict], message.OneLine(strings.Join(slices.Compact(subjects), "; ")), message.OneLine(same[0].Text))
	}
	fmt.Fprintf(b, "  → %s\n", message.OneLine(found[0].Do))
}

// groupBy returns the findings with equal keys, in the order of each key's first finding.
func groupBy(found []doctor.Finding, key func(doctor.Finding) string) (groups [][]doctor.Finding) {
	index := make(map[string]int)
	for _, f := range found {
		i, seen := index[key(f)]
		if !seen {
			i = len(groups)
			index[key(f)] = i
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], f)
	}
	return groups
}
