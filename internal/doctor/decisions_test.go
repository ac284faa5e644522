package doctor

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestDecisionsAreCountedAndWarnedOf(t *testing.T) {
	for active, want := range map[int]int{3276: 1, 3277: 2} {
		found := new(doctor).statusFindings(admin.Status{RevokedTotal: 1500, Decisions: admin.DecisionsStatus{Active: active, Limit: 4096}})
		if len(found) != want || !strings.Contains(found[0].Text, "1500") {
			t.Errorf("%d decisions: %+v", active, found)
		}
	}
}
