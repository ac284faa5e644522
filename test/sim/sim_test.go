//go:build slow

package sim

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
)

var (
	seeds   = flag.Int("seeds", 0, "how many seeds to run; 0: a few")
	first   = flag.Uint64("seed", 1, "the first seed")
	workers = flag.Int("workers", 0, "run the seeds in this many processes; 0: in this one")
	times   = flag.Int("times", 1, "run a seed again, up to this often, until it finds something")
	stop    = flag.Bool("stop", false, "end at the first seed that finds something")
	kind    = flag.String("kind", "", "ignore what is found of other kinds")
	shown   = flag.Bool("history", false, "print what happened")
	file    = flag.String("scenario", "", "for TestScenario: the file of a scenario")
)

// TestSeeds runs the worlds of many seeds.
func TestSeeds(t *testing.T) {
	*seeds = orAFew(*seeds, 3)
	begin, sum := time.Now(), summary{from: *first}
	if *workers > 0 {
		(&crowd{t: t, sum: &sum}).run()
	} else {
		for n := range uint64(*seeds) {
			if sum.add(runSeed(t, *first+n)); sum.failed > 0 && *stop {
				break
			}
		}
	}
	fmt.Fprintf(os.Stderr, "%v in %v\n", sum, time.Since(begin).Round(100*time.Millisecond))
	if sum.failed == 0 {
		return
	}
	t.Fail()
	if *workers > 0 && !*stop {
		fmt.Fprintf(os.Stderr, "making seed %d smaller, which may take minutes; again with: make suite NAME=sim SEED=%[1]d\n", sum.first)
		_ = attached(self("^TestShrink$", "-shrink", fmt.Sprintf("-seed=%d", sum.first))).Run() // it says what is wrong
	}
}

// runSeed runs the world of one seed. It prints the findings at once, because a later world may end the
// process.
func runSeed(t *testing.T, seed uint64) *result {
	r := runScenario(t, scenarioOf(seed))
	r.print(fmt.Sprintf("seed %d", seed))
	return r
}

// TestScenario runs the scenario of a file.
func TestScenario(t *testing.T) {
	if *file == "" {
		return
	}
	s, err := readScenario(*file)
	if err != nil {
		t.Fatal(err)
	}
	if r := runScenario(t, s); len(r.findings) > 0 {
		r.print(*file)
		t.Fail()
	}
}

// runScenario repeats a scenario until it has a finding of the requested kind.
func runScenario(t *testing.T, s scenario) (r *result) {
	t.Helper()
	for range *times {
		r = run(t, s, logger(t), nil)
		if *kind != "" {
			r.findings = slices.DeleteFunc(r.findings, func(f string) bool { return !strings.Contains(f, " "+*kind+": ") })
		}
		if len(r.findings) > 0 {
			break
		}
	}
	return r
}

func (r *result) print(whose string) {
	if *shown {
		for _, line := range r.history {
			fmt.Println(line)
		}
	}
	printed := map[string]int{} // by kind, so that a frequent one hides no other
	for _, f := range r.findings {
		_, text, _ := strings.Cut(f, " ")
		what, _, _ := strings.Cut(text, ": ")
		if printed[what]++; printed[what] <= 3 {
			fmt.Fprintf(os.Stderr, "%s: %s\n", whose, f)
		}
	}
}

func logger(t *testing.T) *zap.Logger {
	t.Helper()
	if !*shown {
		return zap.NewNop()
	}
	log, err := zap.NewDevelopment(zap.AddStacktrace(zap.DPanicLevel))
	if err != nil {
		t.Fatal(err)
	}
	return log
}

// summary is what many seeds have shown.
type summary struct {
	from                        uint64
	seeds, good, unsure, failed int
	relayed, twoHops            int    // seeds in which a request has gone that way
	first                       uint64 // the first seed that has failed
}

func (s *summary) add(r *result) {
	s.seeds, s.good, s.unsure = s.seeds+1, s.good+r.good, s.unsure+r.unsure
	s.relayed, s.twoHops = s.relayed+min(r.throughPeer, 1), s.twoHops+min(r.twoHops, 1)
	if len(r.findings) > 0 {
		s.failed++
	}
}

const summaryForm = "%d seeds from %d (%d with requests through a peer, %d over two hops): %d good answers, %d creates in doubt, %d seeds failed"

func (s summary) String() string {
	return fmt.Sprintf(summaryForm, s.seeds, s.from, s.relayed, s.twoHops, s.good, s.unsure, s.failed)
}
