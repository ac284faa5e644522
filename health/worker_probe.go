package health

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	livezPath = "/livez"
	// pingPath does not depend on etcd. It distinguishes a hung process from a hung etcd, which also
	// blocks /readyz and /livez.
	pingPath = "/livez/ping"

	// Every freshEvery-th probe uses a new connection, to find a dead listener
	// or an expired certificate behind a connection that still works.
	freshEvery = 10
)

// probeOutcome carries the result of a probe to the worker's goroutine.
type probeOutcome struct {
	liveness bool // the probe was for /livez
	result   Result
	alive    bool // the probe timed out, but the server responded to pingPath or to a client
}

var (
	probeGuard         = guard.At("health probe")
	livenessProbeGuard = guard.At("liveness probe")
	pingProbeGuard     = guard.At("ping probe")
)

// panicResult is the result of a probe that panicked. It does not count against the server.
var panicResult = Result{Kind: Local, Err: guard.ErrPanicked}

// timeout returns how long a probe may take.
func (w *worker) timeout() time.Duration { return w.responsiveness().Allow(w.machine.config.Timeout) }

// probeSuccessKey is the context key for a worker's lastProbeSuccess. [HTTPProber] stores the time as
// soon as the response arrives. A [Prober] that wraps it may go on to verify the cluster's identity,
// and that extra time must not make the probe look overdue.
type probeSuccessKey struct{}

// startProbe requests the configured path in a new goroutine, and sends the result to outcomes.
func (w *worker) startProbe(ctx context.Context, outcomes chan<- probeOutcome) {
	w.machine.config = *w.group.config.Load()
	path := w.machine.config.Path
	timeout := w.timeout()
	fresh := w.fresh || w.probes%freshEvery == 0
	w.fresh = false
	w.requested = false
	w.probes++
	w.started = time.Now()
	w.probeStart.Store(new(w.started))
	w.inFlight = true
	w.beat.Within(timeout)
	pingAfter, withPing := w.pingDelay(timeout)
	o := probeOutcome{result: panicResult}
	probeGuard.Go(func() {
		ctx, cancel := context.WithTimeout(w.traceProbeData(ctx), timeout)
		defer cancel()
		ping := make(chan bool, 1)
		if withPing {
			pingOK := false
			pingProbeGuard.Go(func() {
				select {
				case <-after(pingAfter):
					pingOK = w.group.prober.Probe(ctx, w.target, pingPath, fresh).Code != 0
				case <-ctx.Done():
				}
			}, func() { ping <- pingOK })
		}
		probeCtx := context.WithValue(ctx, probeSuccessKey{}, &w.lastProbeSuccess)
		o.result = w.group.prober.Probe(probeCtx, w.target, path, fresh)
		if withPing {
			if o.result.Kind != Timeout {
				cancel()
			}
			o.alive = <-ping && o.result.Kind == Timeout
		}
	}, func() { outcomes <- o })
}

// pingDelay returns whether, and how long after its start, a probe also requests pingPath to learn if the
// process or only a check hangs. Beside a usable server, that must be known at the first timeout, because
// hanging requests could mark the target DOWN before the second.
func (w *worker) pingDelay(timeout time.Duration) (delay time.Duration, ping bool) {
	if w.timedOut {
		return 0, true
	}
	if w.etcd.confirmed {
		return timeout / 2, true
	}
	return timeout / 2, w.machine.state.usable() && w.group.siblingsOf(w).usable
}

// startLivenessProbe is like startProbe for /livez. It follows a NotReady response.
func (w *worker) startLivenessProbe(ctx context.Context, outcomes chan<- probeOutcome) {
	timeout := w.timeout()
	w.inFlight = true
	w.beat.Within(timeout)
	o := probeOutcome{liveness: true, result: panicResult}
	livenessProbeGuard.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		o.result = w.group.prober.Probe(ctx, w.target, livezPath, false)
	}, func() { outcomes <- o })
}
