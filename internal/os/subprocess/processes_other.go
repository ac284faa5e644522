//go:build unix && !linux

package subprocess

import (
	"context"
	"fmt"
	"os/exec"
	"strings"
	"time"
)

// psTimeout bounds how long processes stay suspended if ps hangs.
const psTimeout = 10 * time.Second

// listProcesses asks ps, whose option e appends the environment to each command line.
func listProcesses(marker string) (all []process, err error) {
	ctx, cancel := context.WithTimeout(context.Background(), psTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, "/bin/ps", "axeww", "-o", "pid=", "-o", "ppid=", "-o", "command=").Output()
	for line := range strings.SplitSeq(string(out), "\n") {
		p := process{marked: strings.Contains(line+" ", " "+marker+" ")}
		if _, err := fmt.Sscan(line, &p.pid, &p.parent); err == nil {
			all = append(all, p)
		}
	}
	return all, err
}
