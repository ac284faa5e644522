package e2e

import (
	"os"
	"time"
)

// sized returns the first value for make e2e, which shares the machine with other tests,
// and the second for the long runs, which have it to themselves: see make chaos and make mesh.
func sized[T any](short, long T) T {
	if os.Getenv("KUBERELAY_E2E_LONG") != "" || os.Getenv("KUBERELAY_E2E_CHAOS") != "" {
		return long
	}
	return short
}

// within is the most that something may take. Only the long runs are strict.
func within(limit time.Duration) time.Duration { return sized(4*limit, limit) }

// pollEvery is how often a test that waits asks for the status. On a busy machine, asking takes
// the time that this process needs for the load, and for the nodes' way to the API servers.
var pollEvery = sized(200*time.Millisecond, 10*time.Millisecond)
