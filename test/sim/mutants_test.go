//go:build slow && mutants

package sim

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/overlay"
)

var (
	planting = flag.String("mutants", ".", "for TestMutants: the planted faults to look for, as a regular expression over their names")
	keeping  = flag.String("keep", "", "for TestMutants: where to build the daemon with planted faults")
)

// A mutant is a planted fault.
type mutant struct {
	name           string
	file, old, new string // the file, named from the module's root, has the old text once
	found          string // the kind of finding that must reveal it, or byOracle
}

// byOracle marks a fault for which [TestOracleOfSharing] must fail.
const byOracle = "findings in this world"

// TestMutantsApply checks only that the planted faults fit the code and compile.
func TestMutantsApply(t *testing.T) {
	goWithFaults(t, "build", "../../daemon")
}

// TestMutants builds this test with all faults, switches on one after the other, and
// shows that it is found.
func TestMutants(t *testing.T) {
	which, err := regexp.Compile(*planting)
	if err != nil {
		t.Fatal(err)
	}
	chosen := slices.DeleteFunc(slices.Clone(mutants), func(m mutant) bool { return !which.MatchString(m.name) })
	if len(chosen) == 0 {
		t.Fatalf("no planted fault has a name that matches %q: see test/sim/faults_test.go", which)
	}
	program := cmp.Or(*keeping, filepath.Join(t.TempDir(), "sim.test"))
	goWithFaults(t, "test", "-c", "-vet=off", "-o="+program, ".")
	for _, m := range chosen {
		m.hunt(t, program)
	}
}

// goWithFaults runs a go command on the source with all faults planted.
func goWithFaults(t *testing.T, verb string, args ...string) {
	t.Helper()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	changes := overlay.New(root)
	for _, m := range mutants {
		if err := changes.Plant(m.name, m.file, m.old, m.new); err != nil {
			t.Errorf("%s: %v", m.name, err)
		}
	}
	if t.Failed() {
		t.Fatal("plant these faults in the code as it is now: see test/sim/faults_test.go")
	}
	path, err := changes.Write(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	if output, err := exec.CommandContext(t.Context(), "go", append([]string{verb, "-tags=slow", "-overlay=" + path}, args...)...).CombinedOutput(); err != nil {
		t.Fatalf("the planted faults do not compile: %v\n%s", err, output)
	}
}

// hunt runs seeds with the fault until one fails.
func (m mutant) hunt(t *testing.T, program string) {
	t.Helper()
	begin := time.Now()
	command := exec.CommandContext(t.Context(), program, "-test.run=^TestSeeds$", "-test.timeout=1h", "-seeds=2000", "-stop", "-standstill=20s", "-kind="+m.found)
	if m.found == byOracle {
		command = exec.CommandContext(t.Context(), program, "-test.run=^TestOracleOfSharing$", "-plans=100")
	}
	offboarding := strings.HasPrefix(m.name, "offboarding: ")
	if offboarding {
		command = exec.CommandContext(t.Context(), program, "-test.run=^TestOffboarding$", "-test.failfast", "-offboardings=100")
	}
	command.Env = append(os.Environ(), overlay.FaultEnv+"="+m.name, "GOMAXPROCS=1", "GOGC=400")
	output, _ := command.CombinedOutput()                                           // fails, as it should
	if n := strings.Count(string(output), byOracle); m.found == byOracle && n > 1 { // one may have another cause
		fmt.Fprintf(os.Stderr, "found in %d of 100 worlds: %s\n", n, m.name)
		return
	}
	for line := range strings.Lines(string(output)) {
		if kind := found.FindStringSubmatch(line); kind != nil && kind[1] == m.found || offboarding && strings.Contains(line, m.found+": ") {
			fmt.Fprintf(os.Stderr, "found in %v: %s: %.200s\n", time.Since(begin).Round(time.Second), m.name, strings.TrimSpace(line))
			return
		}
	}
	t.Errorf("%s: not found in %v:\n%.3000s", m.name, time.Since(begin).Round(time.Second), output)
}
