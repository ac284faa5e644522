//go:build slow

package sim

import (
	"os"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }

// orAFew returns the number of seeds that a flag gives. Without the flag, it is one, or long in the long form.
func orAFew(seeds, long int) int {
	if seeds > 0 {
		return seeds
	}
	return testenv.Size(1, long)
}
