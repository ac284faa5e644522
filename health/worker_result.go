package health

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// handleOutcome applies the result of a probe. It then schedules the next probe, or starts a liveness
// probe if the server is not ready.
func (w *worker) handleOutcome(ctx context.Context, o probeOutcome, outcomes chan<- probeOutcome) {
	now := time.Now()
	if o.liveness {
		w.handleLiveness(o.result, now)
		w.scheduleNext(now)
		return
	}
	defer w.probeStart.Store(nil) // deferred, so that the new state is published first
	w.timedOut = o.result.Kind == Timeout
	w.observed, w.connectTime = false, o.result.connectTime
	w.throttled = o.result.Code == http.StatusTooManyRequests && o.result.Kind != NotReady
	if w.throttled {
		w.group.limiter.throttle(w.started, w.machine.config.Interval)
	}
	if o.result.Kind == Pass && w.lastProbeSuccess.Load() < w.started.UnixNano() {
		w.lastProbeSuccess.Store(now.UnixNano())
	}
	w.recordActivity(o.result, now)
	if w.group.options.OnProbe != nil {
		w.group.options.OnProbe(w.target.ID, o.result)
	}
	r := w.adjustResult(o, now)
	firstNotReady := r.Kind == NotReady && w.machine.notReady == 0
	firstTimeout := r.Kind.isTimeout() && !w.machine.timingOut()
	reason := w.record(o, r)
	w.sample(o, r, reason, now)
	if firstNotReady || firstTimeout {
		w.group.probeSiblings(w) // to learn whether the failure is cluster-wide
	}
	if r.Kind == NotReady && !o.pingOK {
		w.startLivenessProbe(ctx, outcomes)
		return
	}
	w.scheduleNext(now)
}

// handleLiveness applies the result of a /livez probe.
func (w *worker) handleLiveness(r Result, now time.Time) {
	if errors.Is(r.Err, guard.ErrPanicked) {
		return
	}
	w.machine.sampleLiveness(r.Kind == Pass, r.Reason(livezPath), now, w.group.siblingsOf(w))
	w.publishAndNotify()
}

// record stores a probe's result for the status and for other workers, and returns its description. r
// is the result after adjustResult.
func (w *worker) record(o probeOutcome, r Result) (reason string) {
	reason = r.Reason(w.machine.config.Path)
	if r.CredentialErr != nil {
		reason += " (probed without a credential: none could be obtained)"
	}
	w.status.LastProbe = w.started
	if r.Kind != Pass {
		w.status.LastError = reason
	}
	w.lastResponse = probeResponse{}
	switch {
	case r.Kind != o.result.Kind && !o.pingOK: // an adjusted result says nothing about the server's checks
	case r.Kind == Pass, r.Kind == NotReady, r.Kind == Credential:
		took := time.Unix(0, w.lastProbeSuccess.Load()).Sub(w.started)
		w.lastResponse = probeResponse{
			server: w.target.server(), started: w.started, kind: r.Kind, checks: r.FailedChecks,
			fast: r.Kind == Pass && took <= w.timeout()/4,
		}
	}
	return reason
}

// sample feeds a probe's result to the state machine, and publishes the new
// state.
func (w *worker) sample(o probeOutcome, r Result, reason string, now time.Time) {
	if w.machine.timingOut() {
		w.recoveredAt = now
	}
	w.machine.sample(r.Kind, r.FailedChecks, reason, w.started, now, w.group.siblingsOf(w))
	if r.Kind == Pass && w.machine.state == Ready {
		w.machine.reason = reason
	}
	if r.Kind == NotReady && o.pingOK {
		w.machine.sampleLiveness(true, "", now, w.group.siblingsOf(w))
	}
	w.publishAndNotify()
}

// adjustResult reclassifies a probe's result using other signals. For example, a timeout is not a
// failure while client requests succeed.
func (w *worker) adjustResult(o probeOutcome, now time.Time) Result {
	r := o.result
	switch {
	case w.throttled && r.Kind == Pass && (w.machine.state == Degraded || w.machine.last == Reset):
		r.Kind = Local // a 429 shows that connections work, but not that the check has recovered
	case (r.Kind == Timeout || r.Kind == Unresolved) && w.requestsSucceed(now):
		r.Kind, r.Err, r.Note = Pass, nil, "probe without answer, but requests pass"
	case r.Kind == Timeout && o.pingOK:
		r.Kind = NotReady
		r.Err = fmt.Errorf("answers, but not to %s within %s", w.machine.config.Path, w.machine.config.Timeout)
	}
	return r
}
