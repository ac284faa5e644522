//go:build slow && race

package sim

import "runtime"

// The race detector crashes when two threads run due timers of one simulated clock
// (go.dev/issue/78156), and a world has too many timers to avoid that.
func init() { runtime.GOMAXPROCS(1) }
