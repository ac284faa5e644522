package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"sync"
	"sync/atomic"
	"time"
)

const (
	soakSamples = 40
	// soakWorkers share the requests. Their number bounds what is in flight when the machine stalls.
	soakWorkers = 48
	// leaversPerSecond come besides the requests.
	leaversPerSecond = 25
)

// soak is a long run under a moderate load.
type soak struct {
	environment
	requests, watched, events, left atomic.Int64

	mu       sync.Mutex
	failures int     // guarded by mu
	first    []error // guarded by mu
}

func (s *soak) fail(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failures++; len(s.first) < 10 {
		s.first = append(s.first, fmt.Errorf("%s: %w", time.Now().Format(time.TimeOnly), err))
	}
}

func (s *soak) tally() string {
	s.mu.Lock()
	defer s.mu.Unlock()
	return fmt.Sprintf("%d requests, %d watches, %d events, %d clients left early, %d failures",
		s.requests.Load(), s.watched.Load(), s.events.Load(), s.left.Load(), s.failures)
}

func runSoak(ctx context.Context, env environment, out io.Writer) error {
	d, err := env.startDaemon(ctx)
	if err != nil {
		return err
	}
	defer d.stop()
	first, _, err := d.usage(ctx)
	if err != nil {
		return err
	}
	progress("")
	fmt.Fprintf(out, "%v with %d requests a second and %d watches\nbefore the clients: %v\n", env.duration, env.rate, env.watches, first)
	s := &soak{environment: env}
	began := time.Now()
	end := s.startClients(ctx, []*proxy{d.single, d.shared, d.secure, d.overHTTP2()})
	samples, err := s.sample(ctx, out, d)
	rate := float64(s.requests.Load()) / time.Since(began).Seconds()
	if end(); err != nil {
		return errors.Join(err, d.shared.checkLog())
	}
	fmt.Fprintf(out, "%s; %.0f requests a second\n", s.tally(), rate)
	if rate < 0.9*float64(env.rate) {
		err = fmt.Errorf("%.0f requests a second were answered, not %d: if the machine is busy, lower -rate", rate, env.rate)
	}
	return errors.Join(err, errors.Join(s.first...), checkFlat(out, samples), d.checkNothingLeft(ctx, out, env.origin, first), d.shared.checkLog())
}

// sample returns when the time is over.
func (s *soak) sample(ctx context.Context, out io.Writer, d *daemon) ([]usage, error) {
	var samples []usage
	for began := time.Now(); len(samples) < soakSamples; {
		pause(ctx, s.duration*time.Duration(len(samples)+1)/soakSamples-time.Since(began))
		u, _, err := d.usage(ctx)
		// The audit log would grow to half a gigabyte.
		if err := errors.Join(err, os.Truncate(d.auditFile, 0)); err != nil {
			return nil, err
		}
		if samples = append(samples, u); len(samples)%2 == 0 {
			fmt.Fprintf(out, "%7v  %v; %s\n", time.Since(began).Round(time.Second), u, s.tally())
		}
	}
	return samples, nil
}

// startClients spreads the clients over the listeners.
func (s *soak) startClients(ctx context.Context, listeners []*proxy) (end func()) {
	ctx, cancel := context.WithCancel(ctx)
	var all sync.WaitGroup
	callers := make([]*caller, 4*len(listeners))
	for i := range callers {
		callers[i] = listeners[i%len(listeners)].caller()
	}
	for i := range soakWorkers {
		c := callers[i%len(callers)]
		all.Go(func() { repeat(ctx, soakWorkers*time.Second/time.Duration(s.rate), func() { s.request(ctx, c) }) })
		all.Go(func() { repeat(ctx, soakWorkers*time.Second/leaversPerSecond, func() { s.leave(ctx, c) }) })
	}
	for i := range s.watches {
		all.Go(func() { s.watch(ctx, callers[i%len(callers)], i < s.watches/2) })
	}
	return func() {
		cancel()
		all.Wait()
		for _, c := range callers {
			c.close()
		}
	}
}

// repeat calls f every so often, and catches up after a delay.
func repeat(ctx context.Context, every time.Duration, f func()) {
	for next := time.Now().Add(rand.N(every)); ; next = next.Add(every) {
		if pause(ctx, time.Until(next)); ctx.Err() != nil {
			return
		}
		f()
	}
}
