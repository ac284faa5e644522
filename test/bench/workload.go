package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// workload is one kind of request.
type workload struct {
	path        string
	connections int
	streams     int           // requests at once on each connection of HTTP/2; 0: HTTP/1.1
	size        int           // of the response's body, bytes
	upload      int           // bytes in the body of a PUT over HTTP/1.1; 0 makes the request a GET
	pause       time.Duration // mean time between a response and the next request
}

var (
	gets     = workload{path: smallPath, connections: 64, size: smallSize}
	loneGets = workload{path: smallPath, connections: 1, size: smallSize}
	lists    = workload{path: listPath, connections: 8, size: listSize}
)

// puts returns a workload of writes. The origin responds with the number of bytes that it has received.
func puts(connections, size int) workload {
	return workload{path: uploadPath, connections: connections, upload: size, size: len(strconv.Itoa(size))}
}

// load is what the load generator reports.
type load struct {
	Requests int64   `json:"requests"`
	Errors   int64   `json:"errors"`
	First    string  `json:"firstError,omitempty"`
	Seconds  float64 `json:"seconds"`
	P50      float64 `json:"p50Milliseconds"`
	P99      float64 `json:"p99Milliseconds"`
	Max      float64 `json:"maxMilliseconds"`
}

// figures returns the requestFigures, given the CPU time that the proxy spent on the load.
func (l load) figures(p *proxy, cpu time.Duration) ([]float64, error) {
	if l.Errors > 0 {
		return nil, fmt.Errorf("%d requests failed, the first with: %s", l.Errors, l.First)
	}
	if l.Requests == 0 {
		return nil, errors.New("no request was completed")
	}
	n := float64(l.Requests)
	peak, err := total(p, peakRSS)
	return []float64{float64(cpu.Microseconds()) / n, n / l.Seconds, math.Round(l.P50 * 1000), math.Round(l.P99 * 1000), mebibytes(peak)}, err
}

// measure lets the load generator warm up and work, and reads the proxy's CPU
// clock when it begins and ends counting. It returns the requestFigures.
func (w workload) measure(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, env.warmUp+env.duration+startTimeout+10*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "load",
		"-address", p.addr, "-path", w.path, "-size", strconv.Itoa(w.size), "-connections", strconv.Itoa(w.connections),
		"-upload", strconv.Itoa(w.upload), "-pause", w.pause.String(),
		"-streams", strconv.Itoa(w.streams), "-warm-up", env.warmUp.String(), "-duration", env.duration.String())
	if p.tls != nil {
		cmd.Args = append(cmd.Args, "-certificate", env.origin.certFile, "-token", p.token)
	}
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	var m load
	var cpu time.Duration
	err = func() error {
		in := json.NewDecoder(out)
		var begin string
		if err := in.Decode(&begin); err != nil {
			return fmt.Errorf("load generator: %w", err)
		}
		before, err := total(p, cpuTime)
		if err != nil {
			return err
		}
		if err := in.Decode(&m); err != nil {
			return fmt.Errorf("load generator: %w", err)
		}
		after, err := total(p, cpuTime)
		if err != nil {
			return err
		}
		cpu = after - before
		return nil
	}()
	if err != nil {
		_ = cmd.Process.Kill()
		return nil, errors.Join(err, ignoreKilled(cmd.Wait()))
	}
	figures, err := m.figures(p, cpu)
	return figures, errors.Join(err, cmd.Wait())
}

// runClient adds the request to the arguments of wrk or h2load, and runs it. It returns the output,
// and the proxy's CPU time meanwhile. Those programs check only the status of a response, so the
// bench's own client first checks its length, and warms the proxy up.
func (w workload) runClient(ctx context.Context, env environment, p *proxy, cmd *exec.Cmd) (out []byte, cpu time.Duration, _ error) {
	env.warmUp, env.duration = 0, max(env.warmUp, shortestDuration)
	if _, err := w.measure(ctx, env, p); err != nil {
		return nil, 0, err
	}
	url := "http://" + p.addr + w.path
	if p.tls != nil {
		url = "https://" + p.addr + w.path
		cmd.Args = append(cmd.Args, "--header=Authorization: Bearer "+p.token)
	}
	cmd.Args, cmd.Stderr = append(cmd.Args, "--header="+accept, "--header="+userAgent, url), os.Stderr

	before, beforeErr := total(p, cpuTime)
	out, err := cmd.Output()
	after, afterErr := total(p, cpuTime)
	if err := errors.Join(beforeErr, err, afterErr); err != nil {
		return nil, 0, fmt.Errorf("%s: %w", cmd.Args[0], err)
	}
	return out, after - before, nil
}

// ignoreKilled drops the error of a process that the harness has killed.
func ignoreKilled(err error) error {
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return nil
	}
	return err
}
