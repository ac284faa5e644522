package e2e

import (
	"os"
	"testing"
	"time"
)

// longRun is true in the long runs, such as the checks chaos and hosts, which have the machine to
// themselves. make suite NAME=e2e shares it with other tests, so any process may stall for seconds.
var longRun = os.Getenv("KUBERELAY_E2E_LONG") != "" || os.Getenv("KUBERELAY_E2E_CHAOS") != ""

// sized returns the first value for make suite NAME=e2e, and the second for the long runs.
func sized[T any](short, long T) T {
	if longRun {
		return long
	}
	return short
}

// patience ends a wait for something that never happens. It says nothing about speed. It is
// shorter than the 45 s after which kuberelay gives up on a silent server in any case.
const waitLimit = 40 * time.Second

// within returns how long something may take: its limit in the long runs, otherwise at least
// patience. So a test must not rely on the limit to tell one cause from another.
func within(limit time.Duration) time.Duration { return sized(max(limit, waitLimit), limit) }

// measured reports how long something took, and compares that with [within].
func measured(t *testing.T, what string, took, limit time.Duration) {
	t.Helper()
	t.Logf("%s after %v (limit of the long runs: %v)", what, took.Round(time.Millisecond), limit)
	if took > within(limit) {
		t.Errorf("%s: later than %v", what, within(limit))
	}
}

// pollEvery is how often a test that waits asks for the status. On a busy machine, asking takes
// the time that this process needs for the load, and for the nodes' way to the API servers.
var pollEvery = sized(200*time.Millisecond, 10*time.Millisecond)
