package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strconv"
)

// usage is what the daemon holds at one moment.
type usage struct {
	live, resident float64 // MiB; live is heap and stacks after a collection
	descriptors    int
	goroutines     int
}

func (u usage) String() string {
	return fmt.Sprintf("%.1f MiB live, %.1f MiB resident, %d descriptors, %d goroutines", u.live, u.resident, u.descriptors, u.goroutines)
}

var liveBytes = regexp.MustCompile(`(?m)^# (?:HeapAlloc|Stack) = (\d+)`)

// usage also returns the goroutines' stacks.
func (d *daemon) usage(ctx context.Context) (u usage, stacks []byte, err error) {
	heap, heapErr := d.ask(ctx, "/debug/pprof/heap?gc=1&debug=1")
	for _, match := range liveBytes.FindAllSubmatch(heap, -1) {
		n, _ := strconv.ParseInt(string(match[1]), 10, 64)
		u.live += mebibytes(n)
	}
	if stacks, err = d.ask(ctx, "/debug/pprof/goroutine?debug=1"); err == nil {
		_, err = fmt.Sscanf(string(stacks), "goroutine profile: total %d", &u.goroutines)
	}
	resident, residentErr := currentRSS(d.shared.pid)
	files, filesErr := os.ReadDir(fmt.Sprintf("/proc/%d/fd", d.shared.pid))
	u.resident, u.descriptors = mebibytes(resident), len(files)
	return u, stacks, errors.Join(heapErr, err, residentErr, filesErr)
}

// checkFlat compares the last quarter of the samples with the second; in the first, pools
// fill. It takes the least of each: a busy machine makes peaks, and a leak raises the floor.
func checkFlat(out io.Writer, samples []usage) error {
	var errs []error
	quarter := len(samples) / 4
	for _, f := range []struct {
		name          string
		of            func(usage) float64
		factor, spare float64
	}{
		{"live MiB", func(u usage) float64 { return u.live }, 1.05, 4},
		{"resident MiB", func(u usage) float64 { return u.resident }, 1.15, 16},
		{"descriptors", func(u usage) float64 { return float64(u.descriptors) }, 1.02, 100},
		{"goroutines", func(u usage) float64 { return float64(u.goroutines) }, 1.02, 100},
	} {
		values := make([]float64, len(samples))
		for i, u := range samples {
			values[i] = f.of(u)
		}
		early, late := slices.Min(values[quarter:2*quarter]), slices.Min(values[len(values)-quarter:])
		most := early*f.factor + f.spare
		fmt.Fprintf(out, "%s: %.0f in the second quarter, %.0f in the last, limit %.0f\n", f.name, early, late, most)
		if late > most {
			errs = append(errs, fmt.Errorf("%s grew from %.0f to %.0f", f.name, early, late))
		}
	}
	return errors.Join(errs...)
}

// madeOnce is how many goroutines and descriptors the first request may leave for all others.
const madeOnce = 2

// checkNothingLeft compares the daemon without clients with what it was at first. It stops
// the origins, so that connections kept for later requests do not count.
func (d *daemon) checkNothingLeft(ctx context.Context, out io.Writer, o *origins, first usage) error {
	if err := o.awaitNoWatch(ctx); err != nil {
		return err
	}
	o.stop()
	return await(ctx, func() error {
		current, stacks, err := d.usage(ctx)
		if err != nil {
			return err
		}
		if current.goroutines > first.goroutines+madeOnce || current.descriptors > first.descriptors+madeOnce {
			return fmt.Errorf("something is left of clients that are gone: %v; at first: %v\n%.8000s", current, first, stacks)
		}
		fmt.Fprintf(out, "after the clients: %v\n", current)
		return nil
	})
}
