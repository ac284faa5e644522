//go:build exact

package sim

import (
	"slices"
	"testing"

	"go.uber.org/zap"
)

// A run that finds something is worth little if it does not come again. Most do so to the
// nanosecond. In the others, two things have happened in one instant, and the scheduler has
// chosen otherwise: it preempts what has run for ten milliseconds of real time, or for less on
// a busy machine. Without [seedRuntime] it is a matter of luck, so only make sim runs this.
func TestSeedsRepeat(t *testing.T) {
	same, different := 0, 0
	for seed := uint64(0); same < 2; seed++ {
		s := scenarioOf(seed)
		if one, two := run(t, s, zap.NewNop(), nil), run(t, s, zap.NewNop(), nil); slices.Equal(one.history, two.history) {
			same++
		} else if different++; different == 10 {
			t.Fatalf("%d of %d seeds had another history the second time", different, same+different)
		}
	}
}
