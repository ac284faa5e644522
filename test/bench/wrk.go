package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
)

const wrk = "wrk"

// wrkScript makes wrk end its output with a [load].
const wrkScript = `function done(summary, latency)
  local e = summary.errors
  io.write(string.format(
    '{"requests":%d,"errors":%d,"firstError":"%s","seconds":%f,"p50Milliseconds":%f,"p99Milliseconds":%f}',
    summary.requests, e.connect + e.read + e.write + e.status + e.timeout,
    e.status > 0 and "an error status" or "a connection that failed",
    summary.duration / 1e6, latency:percentile(50) / 1e3, latency:percentile(99) / 1e3))
end
`

// measureWithWrk is measure with wrk as the client.
func (w workload) measureWithWrk(ctx context.Context, env environment, p *proxy) ([]float64, error) {
	script := filepath.Join(env.dir, "wrk.lua")
	if err := os.WriteFile(script, []byte(wrkScript), 0o600); err != nil {
		return nil, err
	}
	// wrk takes whole seconds. Its TLS handshakes count too, and would dominate the p99 of a short run.
	seconds := math.Ceil(3 * env.duration.Seconds())
	out, cpu, err := w.runClient(ctx, env, p, exec.CommandContext(ctx, wrk,
		"--threads=1", "--connections="+strconv.Itoa(w.connections), fmt.Sprintf("--duration=%.0f", seconds), "--script="+script))
	if err != nil {
		return nil, err
	}
	var m load
	if err := json.Unmarshal(out[bytes.LastIndexByte(out, '\n')+1:], &m); err != nil {
		return nil, fmt.Errorf("wrk's output %q: %w", out, err)
	}
	return m.figures(p, cpu)
}
