package doctor

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// A check that panics is reported as a finding, and the other checks still run.
func TestAPanicIsAFinding(t *testing.T) {
	for _, where := range []string{"doctor", "doctor of the host"} {
		_, f := brokered(t, &reviews{})
		plant.At(t, where)
		found := f.examine()
		if got := first(t, found, "panic"); got.Verdict != Failed || strings.Contains(got.Text, plant.Secret) {
			t.Errorf("%s: %+v", where, got)
		}
		if first(t, found, "configuration").Verdict != OK || len(found) < 3 {
			t.Errorf("%s: the other checks are missing: %+v", where, found)
		}
	}
}
