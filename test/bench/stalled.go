package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"
)

// likeUnit is serve with the memory settings of the systemd unit, and a token for each of many clients.
const likeUnit = "serve-unit"

// The settings of systemd/kuberelay.service.
const (
	unitMemoryMax   = 1024 // MiB
	unitMemoryLimit = "GOMEMLIMIT=900MiB"
)

const (
	stalledClients, watchesOfEach = 100, 20
	// stalledArrival is the time between two clients. Watches that begin apart get large windows, which
	// they still have when they become busy.
	stalledArrival = 100 * time.Millisecond

	slowdown = "initial events, times as long"
)

func stalledPart() part {
	figures := []string{peakMemory, "evicted watches", "initial events alone, ms", slowdown}
	return part{
		name:    "stalled",
		title:   fmt.Sprintf("%d unread busy watches of %d clients, %v away", stalledClients*watchesOfEach, stalledClients, roundTrip),
		proxies: []string{likeUnit}, variants: true, fresh: true, leastRounds: 1,
		origins: environment.distant, measure: measureStalled, figures: figures, published: figures,
		limits: []limit{{peakMemory, likeUnit, alone, "", unitMemoryMax, unitMemoryMax}, {slowdown, likeUnit, alone, "", 1.5, 1.5}},
	}
}

func tokenOf(client int) string { return fmt.Sprint(clientToken, "-", client) }

// measureStalled times one client's initial events before and after the other clients have stalled.
func measureStalled(ctx context.Context, e environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Minute)
	defer cancel()
	reader := p.caller()
	defer reader.close()
	before, err := timeInitialEvents(ctx, reader)
	if err != nil {
		return nil, err
	}
	if err := stallClients(ctx, p); err != nil {
		return nil, err
	}
	evicted, err := awaitEvictions(ctx, e.near.origin)
	if err != nil {
		return nil, err
	}
	beside, err := timeInitialEvents(ctx, reader)
	if err != nil {
		return nil, err
	}
	peak, err := total(p, peakRSS)
	return []float64{mebibytes(peak), float64(evicted), before.Seconds() * 1000, beside.Seconds() / before.Seconds()}, err
}

// timeInitialEvents returns the median of five tries.
func timeInitialEvents(ctx context.Context, c *caller) (_ time.Duration, err error) {
	times := make([]time.Duration, 5)
	for i := range times {
		if times[i], err = (transfer{method: http.MethodGet, path: statePath, answer: firstState}).time(ctx, c); err != nil {
			return 0, fmt.Errorf("initial events: %w", err)
		}
	}
	slices.Sort(times)
	return times[len(times)/2], nil
}

// stallClients opens watches that stay unread until ctx ends. When all are open, each gets events as
// fast as the origin can send them.
func stallClients(ctx context.Context, p *proxy) error {
	busyFrom := time.Now().Add(stalledClients*stalledArrival + watchesOfEach*roundTrip)
	opened := make(chan error, stalledClients)
	for client := range stalledClients {
		c := stallingCaller(&proxy{addr: p.addr, tls: p.tls, http2: true, token: tokenOf(client)})
		go func() {
			var err error
			for i := 0; i < watchesOfEach && err == nil; i++ {
				_, err = c.open(ctx, http.MethodGet, feed{id: i, every: flood}.path(busyFrom.UnixMicro()), nil)
			}
			opened <- err
		}()
		pause(ctx, stalledArrival)
	}
	for range stalledClients {
		if err := <-opened; err != nil {
			return err
		}
	}
	return nil
}

// awaitEvictions returns how many watches were cancelled at the origin, once that number is steady.
func awaitEvictions(ctx context.Context, o *origins) (int, error) {
	for last := 0; ctx.Err() == nil; pause(ctx, 5*time.Second) {
		open, err := o.watches(ctx)
		evicted := stalledClients*watchesOfEach - open
		if err != nil || evicted > 0 && evicted == last {
			return evicted, err
		}
		progress("stalled: %d watches are evicted", evicted)
		last = evicted
	}
	return 0, errors.New("the unread watches have not settled at the memory bound")
}
