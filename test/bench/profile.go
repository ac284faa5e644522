package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
)

// runProfile writes a CPU profile of kuberelay serve to a file. It is as long of short
// requests through a single and through a shared listener as of lists and of watches.
func runProfile(ctx context.Context, env environment) error {
	d, err := env.startDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.stop()
	work := []struct {
		measure func(context.Context, environment, *proxy) ([]float64, error)
		through *proxy
	}{{gets.measure, d.single}, {gets.measure, d.shared}, {lists.measure, d.single}, {busy.measureEvents, d.single}}
	var profile []byte
	recorded := make(chan error, 1)
	go func() {
		var err error
		seconds := math.Ceil(float64(len(work)) * (env.warmUp + env.duration).Seconds())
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
