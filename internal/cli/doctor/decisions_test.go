package doctor

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestDecisionsAreCountedAndWarnedOf(t *testing.T) {
	for active, want := range map[int]int{3276: 1, 3277: 2} {
		f := new(findings)
		decisions(f, admin.Status{RevokedTotal: 1500, Decisions: admin.DecisionsStatus{Active: active, Limit: 4096}})
		if len(f.list) != want || !strings.Contains(f.list[0].Text, "1500") {
			t.Errorf("%d decisions: %+v", active, f.list)
		}
	}
}
