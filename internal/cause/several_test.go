package cause

import (
	"regexp"
	"testing"
)

func TestNoRemedyForSeveralUpstreamsPointsToOne(t *testing.T) {
	singular := regexp.MustCompile(`\b(that (server|host)|the (API )?server's|the host's)\b`)
	all := []entry{unknown}
	for _, e := range table {
		all = append(all, e)
	}
	for _, e := range all {
		for _, remedy := range []string{e.remedy, e.operator, e.viaHosts} {
			if got := ForSeveral(remedy); singular.MatchString(got) {
				t.Errorf("add the plural to inPlural: %s", got)
			} else if again := ForSeveral(got); again != got {
				t.Errorf("%q becomes %q", got, again)
			}
		}
	}
}
