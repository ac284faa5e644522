package main

import (
	"cmp"
	"context"
	"errors"
	"io"
	"time"

	"k8s.io/client-go/rest"
)

const (
	tunnelCPU  = "CPU µs/MiB"
	tunnelRate = "MiB/s"
)

func tunnelParts() []part {
	figures := []string{tunnelCPU, tunnelRate}
	var parts []part
	for _, kind := range []struct {
		name, title string
		download
	}{
		{"forward-spdy", "a port-forward over SPDY", download{forward: true, spdy: true}},
		{"forward-websocket", "a port-forward over WebSocket", download{forward: true}},
		{"exec-spdy", "an exec over SPDY", download{spdy: true}},
		{"exec-websocket", "an exec over WebSocket", download{}},
	} {
		for _, data := range []struct{ payload, title string }{{zeros, "zeros from " + kind.title}, {randomData, "the same with random data"}} {
			kind.payload = data.payload
			parts = append(parts, part{
				name: kind.name + "-" + data.payload, title: data.title,
				proxies: []string{relay, haproxy}, measure: kind.measure, figures: figures, published: figures,
				limits: []limit{{tunnelCPU, relay, over, haproxy, 1, recorded}, {tunnelRate, relay, over, haproxy, unlimited, unlimited}},
			})
		}
	}
	return parts
}

// measure returns the proxy's CPU time for a MiB, and the throughput.
func (d download) measure(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, env.warmUp+env.duration+startTimeout)
	defer cancel()
	ctx, abort := context.WithCancelCause(ctx)
	defer abort(nil)
	config := &rest.Config{Host: "http://" + p.addr, BearerToken: p.token}
	if p.tls != nil {
		config.Host, config.CAData = "https://"+p.addr, env.origin.ca
	}
	out := &payloadChecker{payload: payloads[d.payload](), abort: abort}
	in, input := io.Pipe()
	ended := make(chan error, 1)
	go func() {
		err := d.run(ctx, config, in, out)
		ended <- cmp.Or(context.Cause(ctx), err)
		abort(errors.New("the pod has stopped sending"))
	}()
	figures, err := out.measure(ctx, env, p)
	_ = input.Close()
	return figures, cmp.Or(<-ended, err)
}

// measure returns the figures of the bytes that arrive after the warm-up. ctx ends with the download.
func (c *payloadChecker) measure(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	for c.received.Load() == 0 && ctx.Err() == nil {
		pause(ctx, time.Millisecond)
	}
	pause(ctx, env.warmUp)
	began, beganErr := total(p, cpuTime)
	start, before := time.Now(), c.received.Load()
	pause(ctx, env.duration)
	ended, endedErr := total(p, cpuTime)
	took, size := time.Since(start), mebibytes(c.received.Load()-before)
	if err := cmp.Or(context.Cause(ctx), beganErr, endedErr); err != nil {
		return nil, err
	}
	if size == 0 {
		return nil, errors.New("no data arrived after the warm-up")
	}
	return []float64{float64((ended - began).Microseconds()) / size, size / took.Seconds()}, nil
}
