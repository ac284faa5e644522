package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"
)

// commandRounds is how often each of the short commands runs for one of -rounds.
const commandRounds = 40

// work is something whose CPU time is compared with that of a baseline.
type work struct {
	name    string
	limit   float64 // of the median ratio; unlimited if it is only reported
	measure func(context.Context) (time.Duration, error)
}

// runOverhead measures what kuberelay adds to a command, and what a large team costs.
func runOverhead(ctx context.Context, e environment, out io.Writer) (err error) {
	if e, err = e.withCopiedPrograms(); err != nil {
		return err
	}
	var errs []error
	for _, report := range []func(context.Context, environment, io.Writer) error{
		reportWholeCommands, reportUsersRemove, reportDirectoryUsers, reportStoredCredentials,
	} {
		errs = append(errs, report(ctx, e, out))
	}
	return errors.Join(errs...)
}

// withCopiedPrograms returns e with copies of both kuberelays. A program is measurably faster or slower depending
// on how its file was written.
func (e environment) withCopiedPrograms() (_ environment, err error) {
	if e.kuberelay, err = e.copyProgram(e.kuberelay, "now"); err != nil {
		return e, err
	}
	e.before, err = e.copyProgram(e.before, earlier)
	return e, err
}

func (e environment) copyProgram(path, name string) (string, error) {
	content, err := os.ReadFile(path)
	if err != nil {
		return "", err
	}
	path = filepath.Join(e.dir, "kuberelay-"+name)
	return path, os.WriteFile(path, content, 0o700)
}

// compareWork prints the median CPU time of each work, and the median of its ratios to the first. They take
// turns, so that a disturbance affects all. It returns an error for each ratio above its limit.
func compareWork(ctx context.Context, out io.Writer, title string, rounds int, all ...work) error {
	progress("%s", title)
	times := make([][]float64, len(all))
	ratios := make([][]float64, len(all))
	for round := range rounds {
		for i, w := range all {
			used, err := w.measure(ctx)
			if err != nil {
				return fmt.Errorf("%s, %s: %w", title, w.name, err)
			}
			times[i] = append(times[i], used.Seconds()*1000)
			ratios[i] = append(ratios[i], times[i][round]/times[0][round])
		}
	}
	progress("")
	var errs []error
	for i, w := range all {
		ratio := spreadOf(ratios[i]).median
		fmt.Fprintf(out, "%s, %s: %.1f ms of CPU time, %.2f times\n", title, w.name, spreadOf(times[i]).median, ratio)
		if ratio > w.limit {
			errs = append(errs, fmt.Errorf("%s, %s: %.2f times the CPU time (%s), and the limit is %v", title, w.name, ratio, all[0].name, w.limit))
		}
	}
	return errors.Join(errs...)
}
