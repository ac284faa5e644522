//go:build slow

package sim

import (
	"flag"
	"fmt"
	"os"
	"runtime"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// Usually a world takes a tenth of a second. Some long forms simulate hours, which takes a minute.
var standstill = flag.Duration("standstill", time.Duration(testenv.Size(90, 300))*time.Second, "how long a world may take on a real clock")

// exitStandstill is the exit code of a process whose world is stuck.
const exitStandstill = 3

// watch ends the process if a world's clock stops, because a goroutine spins or is deadlocked on a mutex. The
// test cannot recover from that.
func watch(s scenario) (done func() bool) {
	return time.AfterFunc(*standstill, func() {
		stacks := make([]byte, 8<<20)
		stacks = stacks[:runtime.Stack(stacks, true)]
		fmt.Fprintf(os.Stderr, "seed %d: 0s standstill: the clock has stood still for %v of real time\n", s.Seed, *standstill)
		for stack := range strings.SplitSeq(string(stacks), "\n\n") {
			head, _, _ := strings.Cut(stack, "\n")
			if strings.Contains(head, "synctest bubble") && !strings.Contains(head, "durable") { // it keeps the clock from going on
				fmt.Fprintf(os.Stderr, "%s\n\n", stack)
			}
		}
		os.Exit(exitStandstill)
	}).Stop
}
