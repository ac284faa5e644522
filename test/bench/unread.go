package main

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

const (
	unreadWatches = 1000
	// unreadBound is what docs/streams.md allows unread responses, and 120 KiB for each watch, in MiB.
	unreadBound  = 256 + unreadWatches*120/1024
	memoryGrowth = "MiB"
)

func unreadPart() part {
	return part{
		name: "unread", title: fmt.Sprintf("%d WatchLists that a client of serve does not read", unreadWatches),
		proxies: []string{multiplexed}, fresh: true, leastRounds: 1, measure: measureUnread,
		figures: []string{memoryGrowth}, published: []string{memoryGrowth},
		limits: []limit{{memoryGrowth, multiplexed, alone, "", unreadBound, unreadBound}},
	}
}

// measureUnread returns by how many MiB the resident memory grows, garbage included.
func measureUnread(ctx context.Context, _ environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	c := stallingCaller(p)
	defer c.close()
	before, err := total(p, currentRSS)
	if err != nil {
		return nil, err
	}
	for i := range unreadWatches {
		body, err := c.open(ctx, http.MethodGet, fmt.Sprintf("%s&labelSelector=id%%3D%d", statePath, i), nil)
		if err != nil {
			return nil, err
		}
		defer func() { _ = body.Close() }()
	}
	for last := before; ; pause(ctx, time.Second) {
		peak, err := total(p, peakRSS)
		if err != nil {
			return nil, err
		}
		if peak-last < 1<<20 {
			return []float64{mebibytes(peak - before)}, ctx.Err()
		}
		last = peak
	}
}

// stallingCaller has small windows, so that unread events wait in the proxy, and neither here nor in the kernel.
func stallingCaller(p *proxy) *caller {
	return &caller{proxy: p, transport: &http.Transport{
		TLSClientConfig: p.tls.Clone(), ForceAttemptHTTP2: true, DisableCompression: true,
		HTTP2: &http.HTTP2Config{MaxReceiveBufferPerStream: 128 << 10},
	}}
}
