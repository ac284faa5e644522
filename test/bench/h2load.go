package main

import (
	"context"
	"fmt"
	"os/exec"
	"regexp"
	"strconv"
	"time"
)

const h2load = "h2load"

// h2loadFigures are fewer than requestFigures, because h2load reports no percentiles.
var h2loadFigures = []string{requestCPU, requestRate, peakMemory}

// measureWithH2load is measure with h2load as the client. It returns h2loadFigures.
func (w workload) measureWithH2load(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	out, cpu, err := w.runClient(ctx, env, p, exec.CommandContext(ctx, h2load,
		"--clients="+strconv.Itoa(w.connections), "--max-concurrent-streams="+strconv.Itoa(w.streams),
		fmt.Sprintf("--duration=%dms", env.duration.Milliseconds())))
	if err != nil {
		return nil, err
	}
	m, err := parseH2load(out, env.duration)
	if err != nil {
		return nil, err
	}
	all, err := m.figures(p, cpu)
	if err != nil {
		return nil, err
	}
	return []float64{all[0], all[1], all[4]}, nil
}

var h2loadSummary = regexp.MustCompile(`(?s)Application protocol: h2\n.* (\d+) succeeded, (\d+) failed`)

// parseH2load reads the output of a run that took so long. A status of 400 or more counts as a failure.
func parseH2load(out []byte, took time.Duration) (load, error) {
	match := h2loadSummary.FindSubmatch(out)
	if match == nil {
		return load{}, fmt.Errorf("h2load reports no requests over HTTP/2: %q", out)
	}
	m := load{First: "an error status, or a stream that failed", Seconds: took.Seconds()}
	m.Requests, _ = strconv.ParseInt(string(match[1]), 10, 64)
	m.Errors, _ = strconv.ParseInt(string(match[2]), 10, 64)
	return m, nil
}
