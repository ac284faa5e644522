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
	size        int // of the response's body, bytes
}

var (
	gets     = workload{path: smallPath, connections: 64, size: smallSize}
	loneGets = workload{path: smallPath, connections: 1, size: smallSize}
	lists    = workload{path: listPath, connections: 8, size: listSize}
)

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

func (l load) perSecond() float64 { return float64(l.Requests) / l.Seconds }

// measure lets the load generator warm up and work, and reads the proxy's CPU
// clock when it begins and ends counting. It returns the figures of requestParts.
func (w workload) measure(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	ctx, cancel := context.WithTimeout(ctx, env.warmUp+env.duration+30*time.Second)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "load",
		"-address", p.addr, "-path", w.path, "-size", strconv.Itoa(w.size), "-connections", strconv.Itoa(w.connections),
		"-warm-up", env.warmUp.String(), "-duration", env.duration.String())
	if p.direct {
		cmd.Args = append(cmd.Args, "-origin", env.origin.certFile)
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
	var cpu float64
	err = func() error {
		in := json.NewDecoder(out)
		var begin string
		if err := in.Decode(&begin); err != nil {
			return fmt.Errorf("load generator: %w", err)
		}
		before, err := cpuTime(p.pid)
		if err != nil {
			return err
		}
		if err := in.Decode(&m); err != nil {
			return fmt.Errorf("load generator: %w", err)
		}
		after, err := cpuTime(p.pid)
		if err != nil {
			return err
		}
		if m.Errors > 0 {
			return fmt.Errorf("%d requests failed, the first with: %s", m.Errors, m.First)
		}
		if m.Requests == 0 {
			return errors.New("no request was completed")
		}
		cpu = float64((after - before).Microseconds()) / float64(m.Requests)
		return nil
	}()
	if err != nil {
		_ = cmd.Process.Kill()
		return nil, errors.Join(err, ignoreKilled(cmd.Wait()))
	}
	peak, err := peakRSS(p.pid)
	return []float64{cpu, m.perSecond(), math.Round(m.P50 * 1000), math.Round(m.P99 * 1000), mebibytes(peak)}, errors.Join(err, cmd.Wait())
}

// ignoreKilled drops the error of a process that the harness has killed.
func ignoreKilled(err error) error {
	if exit := (*exec.ExitError)(nil); errors.As(err, &exit) {
		return nil
	}
	return err
}
