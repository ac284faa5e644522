package subprocess

import (
	"bytes"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

// execWait bounds the wait for a process that may be within execve, where its environment reads as empty.
const execWait = 100 * time.Millisecond

// listProcesses reads /proc, because a container often has no ps.
func listProcesses(marker string) (all []process, err error) {
	entries, err := os.ReadDir("/proc")
	deadline := time.Now().Add(execWait)
	for _, entry := range entries {
		pid, err := strconv.Atoi(entry.Name())
		if err != nil {
			continue
		}
		p, inExec := readProcess(pid, marker)
		for inExec && time.Now().Before(deadline) {
			time.Sleep(time.Millisecond)
			p, inExec = readProcess(pid, marker)
		}
		all = append(all, p)
	}
	return all, err
}

// readProcess returns a process without a parent if it has ended.
func readProcess(pid int, marker string) (p process, inExec bool) {
	p.pid = pid
	stat, _ := bounded.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:]
	var state string
	_, _ = fmt.Sscan(string(afterName), &state, &p.parent)
	environment, err := bounded.ReadFile(fmt.Sprintf("/proc/%d/environ", pid)) // that of another user is closed
	p.marked = slices.Contains(strings.Split(string(environment), "\x00"), marker)
	busy := state == "R" || state == "D"
	return p, busy && err == nil && len(environment) == 0
}
