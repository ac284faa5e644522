package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path"
	"regexp"
	"strconv"
	"strings"
	"time"
)

const (
	// rounding is the most by which go test understates a duration.
	rounding = 5 * time.Millisecond
	// excerptSize is how many bytes of a failed run the summary shows.
	excerptSize = 4000
)

// verdict matches the line that ends a test or a subtest. A test's own output may precede it.
var verdict = regexp.MustCompile(`--- (PASS|FAIL|SKIP): (\S+) \(([\d.]+s)\)\n`)

// result is the outcome of a batch, which is one process that repeats one test.
type result struct {
	runs     int // without the skipped ones
	failures int
	reported time.Duration // the sum of the durations in the output, rounded up
	failure  string        // the output of the first failed run
}

// runBatch runs a test count times, and keeps the output in a file if it fails.
func (o options) runBatch(ctx context.Context, t *test, count int) result {
	var out strings.Builder
	cmd := exec.CommandContext(ctx, t.binary, "-test.run=^"+t.name+"$", "-test.count="+strconv.Itoa(count),
		"-test.v", "-test.paniconexit0", "-test.parallel=8", "-test.timeout=10m")
	cmd.Dir = t.dir
	// Otherwise the race detector keeps every process for a second when it exits.
	cmd.Env = append(cmd.Environ(), "GORACE=atexit_sleep_ms=0 "+os.Getenv("GORACE"))
	cmd.Stdout = &out
	cmd.Stderr = &out
	cmd.WaitDelay = time.Minute // A leaked child may keep the output open.
	err := o.execute(cmd)
	if err != nil {
		fmt.Fprintln(&out, err)
	}
	r := readResult(t.name, out.String(), err != nil)
	if r.failures == 0 {
		return r
	}
	r.failure = r.failure[:min(len(r.failure), excerptSize)]
	if file, err := o.keep(t, out.String()); err != nil {
		r.failure += "\ncannot keep the whole output: " + err.Error()
	} else {
		r.failure += "\nthe whole output is in " + file
	}
	return r
}

func (o options) execute(cmd *exec.Cmd) error {
	if o.pauses {
		return runWithPauses(cmd)
	}
	return cmd.Run()
}

func (o options) keep(t *test, out string) (string, error) {
	f, err := os.CreateTemp(o.logs, path.Base(t.pkg)+"-"+t.name+"-*.log")
	if err != nil {
		return "", err
	}
	_, err = f.WriteString(out)
	return f.Name(), errors.Join(err, f.Close())
}

// readResult counts the runs in the verbose output of a process.
func readResult(name, out string, processFailed bool) result {
	var r result
	runs := strings.Split(out, "=== RUN   "+name+"\n")
	for _, run := range runs[1:] {
		outcome := "FAIL" // A crash leaves no verdict.
		r.reported += rounding
		for _, m := range verdict.FindAllStringSubmatch(run, -1) {
			// A test's duration leaves out its parallel subtests, so theirs count too.
			took, _ := time.ParseDuration(m[3])
			r.reported += took
			if m[2] == name {
				outcome = m[1]
			}
		}
		if outcome != "SKIP" {
			r.runs++
		}
		if outcome == "FAIL" && processFailed {
			r.fail(run)
		}
	}
	if processFailed && r.failures == 0 { // in TestMain, as for a leaked goroutine
		r.runs = max(r.runs, 1)
		r.fail(runs[len(runs)-1])
	}
	return r
}

func (r *result) fail(out string) {
	if r.failures == 0 {
		r.failure = out
	}
	r.failures++
}
