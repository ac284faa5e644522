package cli

import (
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cli/doctor"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// signs mark the verdicts.
var signs = map[doctor.Verdict]string{doctor.OK: "✓", doctor.Warning: "!", doctor.Failed: "✗"}

// findingsTable renders findings as text: grouped by subject, each with its verdict and
// advice, followed by the totals.
func findingsTable(found []doctor.Finding) string {
	width := 0
	counts := make(map[doctor.Verdict]int)
	for _, f := range found {
		width = max(width, len(f.Check))
		counts[f.Verdict]++
	}
	var b strings.Builder
	of := ""
	for i, f := range found {
		if f.Of != of || i == 0 {
			of = f.Of
			if i > 0 {
				b.WriteString("\n")
			}
			b.WriteString(message.OneLine(of) + "\n")
		}
		fmt.Fprintf(&b, "  %s %-*s  %s\n", signs[f.Verdict], width, f.Check, message.OneLine(f.Text))
		if f.Do != "" {
			fmt.Fprintf(&b, "    %*s→ %s\n", width+2, "", message.OneLine(f.Do))
		}
	}
	fmt.Fprintf(&b, "\n%s: %d ok, %s, %d failed\n", message.Count(len(found), "check"),
		counts[doctor.OK], message.Count(counts[doctor.Warning], "warning"), counts[doctor.Failed])
	return b.String()
}
