package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// check lets the incident happen to new hosts, and judges the alerts.
func (i incident) check(ctx context.Context, l *lab.Lab) error {
	w := &world{lab: l}
	defer w.close()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if err := w.start(ctx); err != nil {
		return err
	}
	began := time.Now()
	end, err := i.begin(ctx, w)
	if err != nil {
		return err
	}
	pause(ctx, 10)
	err = until(ctx, func() error { return i.shows(ctx, w) })
	if err := errors.Join(err, end()); err != nil {
		return err
	}
	if err := until(ctx, func() error { return w.calm(ctx) }); err != nil {
		return err
	}
	var errs []error
	for _, s := range w.services {
		fired, err := w.alertsSince(ctx, s.job, began)
		errs = append(errs, err, i.judge(s.job, fired))
	}
	return errors.Join(errs...)
}

// shows returns nil if the expected alerts fire, and the status has the cause.
func (i incident) shows(ctx context.Context, w *world) error {
	for _, s := range w.services {
		for name := range strings.FieldsSeq(i.page + " " + i.warnings) {
			if err := w.holds(ctx, fmt.Sprintf(`ALERTS{alertstate="firing",job=%q,alertname="Kuberelay%s"}`, s.job, name)); err != nil {
				return err
			}
		}
		// The exit code is 3 in most incidents.
		if out, _ := s.hosts[0].command(ctx, "status", "--strict").CombinedOutput(); !regexp.MustCompile(i.cause).Match(out) {
			return fmt.Errorf("the status lacks %q:\n%s", i.cause, out)
		}
	}
	return nil
}

// failsWithReadiness returns nil if, on the n-th host of each service, kuberelay status exits with 3
// and /readyz has the wanted status code.
func (w *world) failsWithReadiness(ctx context.Context, n, want int) error {
	return w.each(n, func(h *host) error {
		status := h.command(ctx, "status")
		_ = status.Run() // the exit code is -1 if it has not run
		code, body := send(ctx, http.MethodGet, h.metrics+"/readyz?cluster=prod", "", "")
		if exit := status.ProcessState.ExitCode(); exit != 3 || code != want {
			return fmt.Errorf("status exits with %d and /readyz is %d %q, want 3 and %d", exit, code, body, want)
		}
		return nil
	})
}

// judge prints the alerts that have fired, and returns an error for those that should not have.
func (i incident) judge(job string, fired []alert) error {
	var errs []error
	names, pages := map[string]bool{}, 0
	for _, a := range fired {
		expected := slices.Contains(strings.Fields(i.warnings+" "+i.possible), a.name)
		label := a.name
		if a.critical {
			pages++
			expected = a.name == i.page && pages == 1 && a.after <= 10
			label += fmt.Sprintf(" (pages after %.1f min)", a.after)
		}
		names[label] = true
		if !expected && !*short { // on a busy machine, a pause of seconds is an outage of minutes
			errs = append(errs, fmt.Errorf("%s: unexpected after %.1f min: %s", job, a.after, a.name))
		}
	}
	fmt.Printf("%-20s %-16s %s\n", i.name, job, strings.Join(slices.Sorted(maps.Keys(names)), ", "))
	return errors.Join(errs...)
}
