// Command flakes finds tests that fail only sometimes. It repeats the tests in the given folders,
// and shares a time budget equally among them, so that quick tests repeat most:
//
//	flakes -time=5m -tags=slow -run=Reload daemon proxy/...
//
// A process runs only one test, so that a crash or a leak is attributed to it. Several processes
// run at once, and are each other's load.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"runtime"
	"time"
)

type options struct {
	budget  time.Duration
	jobs    int
	tags    string
	race    bool
	pauses  bool
	pattern string
	logs    string
	folders []string
}

func main() {
	if err := run(context.Background(), os.Args[1:], os.Stdout); err != nil && !errors.Is(err, flag.ErrHelp) {
		fmt.Fprintln(os.Stderr, "error:", err)
		os.Exit(1)
	}
}

func parse(args []string, out io.Writer) (options, error) {
	var o options
	flags := flag.NewFlagSet("flakes [FLAG...] [FOLDER...]", flag.ContinueOnError)
	flags.SetOutput(out)
	flags.DurationVar(&o.budget, "time", 20*time.Minute, "how long to repeat the tests, after they are compiled")
	flags.IntVar(&o.jobs, "jobs", 4*runtime.NumCPU(), "how many tests run at once")
	flags.StringVar(&o.tags, "tags", "", "build tags, such as slow")
	flags.BoolVar(&o.race, "race", false, "use the race detector")
	flags.BoolVar(&o.pauses, "pauses", false, "stop each process for 1 to 2 s at random moments")
	flags.StringVar(&o.pattern, "run", ".", "a regular expression that selects top-level tests")
	flags.StringVar(&o.logs, "logs", "bin/flakes", "the folder for the output of failed tests")
	if err := flags.Parse(args); err != nil {
		return o, err
	}
	if o.budget <= 0 || o.jobs <= 0 {
		return o, errors.New("-time and -jobs must be positive")
	}
	o.folders = flags.Args()
	if len(o.folders) == 0 {
		o.folders = []string{"./..."}
	}
	return o, nil
}

func run(ctx context.Context, args []string, out io.Writer) error {
	o, err := parse(args, out)
	if err != nil {
		return err
	}
	binaries, err := os.MkdirTemp("", "kuberelay-flakes-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(binaries) }()
	// Some tests run themselves as other users.
	if err := errors.Join(os.Chmod(binaries, 0o755), os.MkdirAll(o.logs, 0o755)); err != nil {
		return err
	}
	fmt.Fprintln(out, "compiling the tests")
	tests, err := o.compile(ctx, binaries)
	if err != nil {
		return err
	}
	if len(tests) == 0 {
		return fmt.Errorf("no test in %v matches -run=%s: a slow test needs -tags=slow", o.folders, o.pattern)
	}
	fmt.Fprintf(out, "repeating %d tests for %v, %d at once\n", len(tests), o.budget, o.jobs)
	repeat(tests, o.budget, o.jobs, func(t *test, count int) result { return o.runBatch(ctx, t, count) })
	return summarize(tests, out)
}

// summarize prints the failures and the counts. A test that has not run is an error too.
func summarize(tests []*test, out io.Writer) error {
	var runs, failures, skipped, notRun int
	for _, t := range tests {
		runs += t.runs
		failures += t.failures
		switch {
		case t.failures > 0:
			fmt.Fprintf(out, "FAIL %s %s: %d of %d runs\n%s\n", t.pkg, t.name, t.failures, t.runs, t.firstFailure)
		case t.skipped:
			skipped++
		case t.runs == 0:
			notRun++
		}
	}
	fmt.Fprintf(out, "%d tests (%d skipped, %d not run), %d runs, %d failures\n", len(tests), skipped, notRun, runs, failures)
	if failures > 0 {
		return errors.New("some tests failed: fix the cause of each failure")
	}
	if notRun > 0 {
		return errors.New("the time was too short to run every test: raise -time, or select fewer tests")
	}
	return nil
}
