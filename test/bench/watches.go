package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

var busy = watchers{size: 100, every: 10 * time.Millisecond, staggered: true}

func ignore(time.Time) {}

// measureMemory returns the KiB of resident memory that an idle watch adds, garbage
// included, and how many watches the origins serve for the watchers.
func (c watchers) measureMemory(ctx context.Context, env environment, p *proxy) (_ []float64, err error) {
	if err := env.origin.awaitNoWatch(ctx); err != nil {
		return nil, err
	}
	endFirst, err := watchers{size: env.origins}.watch(ctx, p, ignore) // what is made once is no watch's
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, endFirst()) }()
	before, err := total(p, currentRSS)
	if err != nil {
		return nil, err
	}
	end, err := c.watch(ctx, p, ignore)
	if err != nil {
		return nil, err
	}
	pause(ctx, quietTime)
	after, err := total(p, currentRSS)
	upstream, countErr := env.origin.watches(ctx)
	return []float64{float64(after-before) / 1024 / float64(c.size), float64(upstream - env.origins)}, errors.Join(err, countErr, end())
}

// measureEvents returns the microseconds of CPU time that an event costs.
func (c watchers) measureEvents(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	var events atomic.Int64
	c.atOnce = true
	end, err := c.watch(ctx, p, func(time.Time) { events.Add(1) })
	if err != nil {
		return nil, err
	}
	pause(ctx, env.warmUp)
	events.Store(0)
	began, beganErr := total(p, cpuTime)
	pause(ctx, env.duration)
	ended, err := total(p, cpuTime)
	n := events.Load()
	if n == 0 {
		err = errors.New("no event came")
	}
	return []float64{float64((ended - began).Microseconds()) / float64(n)}, errors.Join(beganErr, err, end())
}

// measureDelay returns the p99 and p50 of the milliseconds from the moment at which an event
// is due at the origin until a client has it. It waits for every client's copy.
func (c watchers) measureDelay(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	c.every = 500 * time.Millisecond
	events := max(1, int(env.duration/c.every))
	var (
		mu     sync.Mutex
		from   time.Time
		delays = make([]float64, 0, events*c.size)
	)
	end, err := c.watch(ctx, p, func(due time.Time) {
		delay := time.Since(due)
		mu.Lock()
		defer mu.Unlock()
		if due.After(from) && due.Sub(from) <= time.Duration(events)*c.every {
			delays = append(delays, delay.Seconds()*1000)
		}
	})
	if err != nil {
		return nil, err
	}
	mu.Lock()
	from = time.Now().Add(env.warmUp)
	mu.Unlock()
	pause(ctx, env.duration)
	err = await(ctx, func() error {
		mu.Lock()
		defer mu.Unlock()
		if len(delays) < events*c.size {
			return fmt.Errorf("%d of %d events came", len(delays), events*c.size)
		}
		return nil
	})
	if err := errors.Join(err, end()); err != nil {
		return nil, err
	}
	slices.Sort(delays)
	return []float64{delays[len(delays)*99/100], delays[len(delays)/2]}, nil
}

// measureReconnect lets the watchers come at once, as after the proxy's restart. It returns the
// microseconds of CPU time for a client, the milliseconds until all have their first event,
// and the peak of the memory in MiB. A client that is refused is an error.
func (c watchers) measureReconnect(ctx context.Context, _ environment, p *proxy) ([]float64, error) {
	before, err := total(p, cpuTime)
	if err != nil {
		return nil, err
	}
	c.atOnce = true
	began := time.Now()
	end, err := c.watch(ctx, p, ignore)
	if err != nil {
		return nil, err
	}
	took := time.Since(began)
	after, err := total(p, cpuTime)
	peak, peakErr := total(p, peakRSS)
	return []float64{float64((after - before).Microseconds()) / float64(c.size), took.Seconds() * 1000, mebibytes(peak)}, errors.Join(err, peakErr, end())
}
