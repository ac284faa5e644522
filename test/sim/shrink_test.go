//go:build slow

package sim

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"testing"
	"time"
)

var shrinking = flag.Bool("shrink", false, "for TestShrink: make the scenario of -seed smaller, or that of -scenario")

// shrinkFor is the time limit for shrinking a scenario.
const shrinkFor = 3 * time.Minute

// TestShrink reduces a scenario as far as it still has the same finding, and writes it to a file.
func TestShrink(t *testing.T) {
	if !*shrinking {
		return
	}
	s := scenarioOf(*first)
	if *file != "" {
		var err error
		if s, err = readScenario(*file); err != nil {
			t.Fatal(err)
		}
	}
	kinds := kindsOf(t, s, 20) // as often as make suite NAME=sim SEED tries
	if len(kinds) == 0 {
		t.Fatalf("seed %d finds nothing", s.Seed)
	}
	until, tried := time.Now().Add(shrinkFor), 0
	for again := true; again; {
		again = false
		for _, less := range s.smaller() {
			if time.Now().After(until) {
				break
			}
			if tried++; slices.Contains(kindsOf(t, less, 3), kinds[0]) {
				s, again = less, true
				break
			}
		}
	}
	path := filepath.Join(os.TempDir(), fmt.Sprintf("kuberelay-sim-%d.json", s.Seed))
	if err := s.write(path); err != nil {
		t.Fatal(err)
	}
	fmt.Fprintf(os.Stderr, "after %d runs, what is left finds %q:\n", tried, kinds[0])
	for _, e := range s.Events {
		fmt.Fprintf(os.Stderr, "\t%v\n", e)
	}
	fmt.Fprintf(os.Stderr, "To keep it as a test, move %s to test/sim/testdata, and give it a name that says what was wrong.\n", path)
}

// smaller lists reduced copies of the scenario: first without half of the events, then without single events,
// clients and relays.
func (s scenario) smaller() (all []scenario) {
	for size := (len(s.Events) + 1) / 2; size > 0; size /= 2 {
		for from := 0; from < len(s.Events); from += size {
			less := s
			less.Events = slices.Delete(slices.Clone(s.Events), from, min(from+size, len(s.Events)))
			all = append(all, less)
		}
	}
	for i, c := range s.Clients {
		if c.Does != "" {
			less := s
			less.Clients = slices.Clone(s.Clients)
			less.Clients[i] = role{} // the others keep their names
			all = append(all, less)
		}
	}
	last := func(e event) bool { return e.Who >= s.Relays-1 || e.To >= s.Relays-1 }
	if s.Relays > 1 && !slices.ContainsFunc(s.Events, last) {
		less := s
		less.Relays--
		all = append(all, less)
	}
	return all
}

// found matches a finding in a run's output.
var found = regexp.MustCompile(`(?m)^[^\n]*?: [0-9][0-9a-zµ.]*s ([^:\n]+): `)

// kindsOf runs a scenario until it has findings or no tries are left, and returns their kinds. It uses a child
// process, because the world may get stuck.
func kindsOf(t *testing.T, s scenario, tries int) (kinds []string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "scenario.json")
	if err := s.write(path); err != nil {
		t.Fatal(err)
	}
	output, _ := self("^TestScenario$", "-scenario="+path, "-standstill=20s", fmt.Sprintf("-times=%d", tries)).CombinedOutput() // fails if it finds something
	for _, match := range found.FindAllSubmatch(output, -1) {
		kinds = append(kinds, string(match[1]))
	}
	return kinds
}

// TestSavedScenarios reruns the scenarios in testdata, each of which guards against a particular bug.
func TestSavedScenarios(t *testing.T) {
	kept, err := filepath.Glob("testdata/*.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, path := range kept {
		t.Run(filepath.Base(path), func(t *testing.T) {
			s, err := readScenario(path)
			if err != nil {
				t.Fatal(err)
			}
			for _, f := range run(t, s, logger(t), nil).findings {
				t.Error(f)
			}
		})
	}
}
