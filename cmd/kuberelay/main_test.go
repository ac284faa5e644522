//go:build !race

package main

import (
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
)

// Every command pays for the initialization of all packages, and on a bastion kubectl runs kuberelay
// credential before each of its own commands. Allocations follow the CPU time, and do not depend on the
// machine. This test binary has the same packages as the program, so this package's tests import no others.
func TestPackageInitializationStaysSmall(t *testing.T) {
	executable, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), executable, "-test.list=none")
	cmd.Env = append(os.Environ(), "GODEBUG=inittrace=1")
	trace, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, trace)
	}
	own := initialization{of: "kuberelay's packages", maxAllocations: 800, maxBytes: 128 << 10}
	libraries := initialization{of: "libraries", maxAllocations: 10000, maxBytes: 1280 << 10}
	for line := range strings.Lines(string(trace)) {
		if strings.HasPrefix(line, "init github.com/kuberelay/kuberelay/") {
			own.add(line)
		} else {
			libraries.add(line)
		}
	}
	for _, i := range []initialization{own, libraries} {
		t.Logf("%s: %d allocations of %d bytes", i.of, i.allocations, i.bytes)
		if i.allocations == 0 {
			t.Fatalf("the trace has none of the %s:\n%s", i.of, trace)
		}
		if i.allocations > i.maxAllocations || i.bytes > i.maxBytes {
			t.Errorf("%s exceed %d allocations or %d bytes: compute values on first use, with sync.OnceValue\n%s",
				i.of, i.maxAllocations, i.maxBytes, i.largest)
		}
	}
}

// initialization is what some packages allocate before main runs.
type initialization struct {
	of                       string
	allocations, bytes       int
	maxAllocations, maxBytes int
	largest                  string // the lines of the packages that use over 2% of a limit
}

// add counts a line of GODEBUG=inittrace=1, whose format package runtime documents. It ignores other lines.
func (i *initialization) add(line string) {
	var name string
	var start, duration float64
	var bytes, allocations int
	_, err := fmt.Sscanf(line, "init %s @%f ms, %f ms clock, %d bytes, %d allocs", &name, &start, &duration, &bytes, &allocations)
	if err != nil {
		return
	}
	i.allocations += allocations
	i.bytes += bytes
	if allocations > i.maxAllocations/50 || bytes > i.maxBytes/50 {
		i.largest += line
	}
}
