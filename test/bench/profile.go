package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
)

// runProfile writes a CPU profile of kuberelay serve to a file. Equal shares of its time go to
// short requests, lists and watches, each through a single listener and over HTTP/2, and to short
// requests over HTTP/1.1 with TLS and a token, and to writes.
func runProfile(ctx context.Context, env environment) error {
	d, err := env.startDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.stop()
	work := []struct {
		measure func(context.Context, environment, *proxy) ([]float64, error)
		through *proxy
	}{
		{gets.measure, d.single},
		{puts(64, smallSize).measure, d.single},
		{gets.measure, d.secure},
		{getsOverHTTP2.measure, d.overHTTP2()},
		{lists.measure, d.single},
		{listsOverHTTP2.measure, d.overHTTP2()},
		{busy.measureEvents, d.single},
		{busy.measureEvents, d.overHTTP2()},
	}
	seconds := math.Ceil(float64(len(work)) * (env.warmUp + env.duration).Seconds())
	if seconds > 60 {
		return fmt.Errorf("the profile would take %.0f s, and kuberelay records at most 60 s: choose a shorter -duration", seconds)
	}
	var profile []byte
	recorded := make(chan error, 1)
	go func() {
		var err error
		profile, err = d.ask(ctx, fmt.Sprintf("/debug/pprof/profile?seconds=%.0f", seconds))
		recorded <- err
	}()
	var errs []error
	for i, w := range work {
		progress("profile: part %d of %d", i+1, len(work))
		_, err := w.measure(ctx, env, w.through)
		errs = append(errs, err)
	}
	progress("")
	if err := errors.Join(append(errs, <-recorded)...); err != nil {
		return err
	}
	return os.WriteFile(env.profile, profile, 0o644)
}
