package main

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"time"
)

func slowLinkPart() part {
	figures := []string{"write ms, list read", "event ms, list read", "write ms, list unread", "event ms, list unread"}
	return part{
		name: "slow-link", title: "a small write and a watch beside another client's large list, at 16 Mbit/s and 100ms",
		proxies: []string{likeUnit, kubectl}, variants: true, fresh: true, leastRounds: 3, fixed: true,
		link: true, linkRate: 2_000_000, origins: environment.overLink,
		measure: measureSlowLink, figures: figures, published: figures,
	}
}

func measureSlowLink(ctx context.Context, _ environment, p *proxy) ([]float64, error) {
	read, readErr := measureBesideList(ctx, p, true)
	unread, err := measureBesideList(ctx, p, false)
	return append(read, unread...), errors.Join(readErr, err)
}

// measureBesideList returns the median milliseconds of a write and of an event's delay, while another client
// gets a list without a limit.
func measureBesideList(ctx context.Context, p *proxy, read bool) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	other := &proxy{addr: p.addr, tls: p.tls, http2: p.http2}
	if p.token != "" {
		other.token = tokenOf(0)
	}
	c, lister, write := p.caller(), other.caller(), writeOf("", smallSize)
	defer c.close()
	defer lister.close()
	if _, err := write.time(ctx, c); err != nil { // it opens the connections
		return nil, err
	}
	list, err := lister.open(ctx, http.MethodGet, largeListPath, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = list.Close() }()
	if read {
		go func() { _, _ = io.Copy(io.Discard, list) }() // it outlasts the measurement
	}
	var writes, events []time.Duration
	watched := make(chan error, 1)
	go func() {
		watched <- feed{every: 50_000}.follow(ctx, c, func(due time.Time) { events = append(events, time.Since(due)) })
	}()
	for end := time.Now().Add(4 * time.Second); err == nil && time.Now().Before(end); {
		var took time.Duration
		took, err = write.time(ctx, c)
		writes = append(writes, took)
	}
	cancel()
	if watchErr := <-watched; err != nil || len(events) == 0 {
		return nil, errors.Join(err, watchErr)
	}
	slices.Sort(writes)
	slices.Sort(events)
	return []float64{writes[len(writes)/2].Seconds() * 1000, events[len(events)/2].Seconds() * 1000}, nil
}
