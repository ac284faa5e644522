package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/http"
	"os"
	"sync"
	"time"
)

// runProfile writes a CPU profile of kuberelay serve to a file. Equal shares of its time go to
// lists, to watches, and to short requests: through a single listener, and with TLS and a token
// over HTTP/1.1 and over HTTP/2.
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
		{gets.measure, d.secure},
		{gets.sendOverHTTP2, d.overHTTP2()},
		{lists.measure, d.single},
		{busy.measureEvents, d.single},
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

// sendOverHTTP2 sends requests as kubectl does, for as long as a measurement takes. It returns no
// figures.
func (w workload) sendOverHTTP2(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	end := time.Now().Add(env.warmUp + env.duration)
	errs := make([]error, w.connections)
	var clients sync.WaitGroup
	for i := range errs {
		clients.Go(func() {
			c := p.caller()
			defer c.close()
			for errs[i] == nil && time.Now().Before(end) {
				_, errs[i] = c.fetch(ctx, http.MethodGet, w.path, nil)
			}
		})
	}
	clients.Wait()
	return nil, cmp.Or(errs...)
}
