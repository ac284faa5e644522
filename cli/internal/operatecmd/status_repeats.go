package operatecmd

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// longReason is the length above which a reference to a reason is easier to read than its repetition.
const longReason = 80

// withoutRepeats returns a Replacer that turns each long reason of s into a reference, if the text shown has it.
// Reasons are in the last column of their tables, so that the alignment stays intact.
func withoutRepeats(s admin.Status, shown string) *strings.Replacer {
	var reasons, pairs []string
	for _, c := range s.Clusters {
		for _, u := range c.Upstreams {
			reasons = append(reasons, u.Reason, u.BreakerCause)
		}
	}
	for _, c := range s.Credentials {
		reasons = append(reasons, c.Error)
	}
	for _, i := range s.Issuers {
		reasons = append(reasons, i.Error)
	}
	slices.SortFunc(reasons, func(a, b string) int { return len(b) - len(a) }) // one may begin with another
	for _, reason := range reasons {
		if reason = message.OneLine(reason); len(reason) > longReason && strings.Contains(shown, reason) {
			pairs = append(pairs, reason, "see above")
		}
	}
	return strings.NewReplacer(pairs...)
}
