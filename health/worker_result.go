package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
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
	w.observed = false
	w.connectTime = o.result.connectTime
	w.throttled = o.result.Code == http.StatusTooManyRequests && o.result.Kind != NotReady
	if w.throttled && !w.onStandby() {
		w.group.limiter.throttle(w.started, w.machine.config.Interval)
	}
	if o.result.Kind == Pass && w.lastProbeSuccess.Load() < w.started.UnixNano() {
		w.lastProbeSuccess.Store(now.UnixNano())
	}
	w.recordActivity(o.result, now)
	if w.group.options.OnProbe != nil {
		w.group.options.OnProbe(w.target.ID, o.result)
	}
	if w.timedOut && w.requestsSucceed(now) {
		o.alive = true
	}
	w.recordForbidden(o.result, now)
	r := w.adjustResult(o, now)
	w.etcd.record(r, o.alive, w.started, now)
	firstNotReady := r.Kind == NotReady && w.machine.notReady == 0
	firstTimeout := r.Kind.isTimeout() && !w.machine.timingOut()
	reason := w.record(o, r)
	w.sample(o, r, reason, now)
	if firstNotReady || firstTimeout {
		w.group.probeSiblings(w) // to learn whether the failure is cluster-wide
	}
	if r.Kind == NotReady && !o.alive {
		w.startLivenessProbe(ctx, outcomes)
		return
	}
	w.scheduleNext(now)
}

// handleLiveness applies the result of a /livez probe.
func (w *worker) handleLiveness(r Result, now time.Time) {
	explainedByEtcd := w.etcd.confirmed && w.machine.state != Down // /livez checks etcd too
	if errors.Is(r.Err, guard.ErrPanicked) || explainedByEtcd {
		return
	}
	w.machine.sampleLiveness(r.Kind == Pass, r.Reason(livezPath), now, w.group.siblingsOf(w))
	w.publishAndNotify()
}

// record stores a probe's result for the status and for other workers, and returns its description. r
// is the result after adjustResult.
func (w *worker) record(o probeOutcome, r Result) (reason explanation) {
	reason = explanation{cmp.Or(r.Diagnosis, kindDiagnoses[r.Kind]), r.Reason(w.machine.config.Path)}
	switch {
	case errors.Is(r.CredentialErr, context.DeadlineExceeded):
		reason.text += " (probed without a credential: fetching it takes longer)"
	case r.CredentialErr != nil:
		reason.text += " (probed without a credential: none could be obtained)"
	}
	w.status.LastProbe = w.started
	if r.Kind != Pass && !r.inconclusive() {
		w.status.LastError = reason.text
		w.status.LastErrorAt = w.started
	}
	readySince := w.started
	if w.lastResponse.ready {
		readySince = w.lastResponse.readySince
	}
	w.lastResponse = probeResponse{}
	adjusted := r.Kind != o.result.Kind
	if adjusted && (!o.alive || r.Kind == Pass) { // this says nothing about the server's checks
		return reason
	}
	if r.Kind == Pass || r.Kind == NotReady || r.Kind == Credential {
		took := time.Unix(0, w.lastProbeSuccess.Load()).Sub(w.started)
		w.lastResponse = probeResponse{
			server: w.target.server(), started: w.started, kind: r.Kind, checks: r.FailedChecks,
			fast: r.Kind == Pass && took <= w.timeout()/4, ready: r.Code/100 == 2, readySince: readySince,
		}
	}
	return reason
}

// sample feeds a probe's result to the state machine, and publishes the new
// state.
func (w *worker) sample(o probeOutcome, r Result, reason explanation, now time.Time) {
	if w.machine.timingOut() {
		w.recoveredAt = now
	}
	others := w.group.siblingsOf(w)
	w.machine.sample(r.Kind, r.FailedChecks, reason, w.started, now, others)
	w.machine.updateCause(r.Kind, w.started, others)
	healthy := r.Kind == Pass && w.machine.state == Ready
	stillUnknown := r.inconclusive() && w.machine.last == Unprobed
	if healthy || stillUnknown {
		w.machine.reason = reason
	}
	if r.Kind == NotReady && o.alive {
		w.machine.sampleLiveness(true, "", now, others)
	}
	w.publishAndNotify()
}

// adjustResult reclassifies a probe's result using other signals. For example, a timeout is not a
// failure while client requests that need etcd succeed.
func (w *worker) adjustResult(o probeOutcome, now time.Time) Result {
	r := o.result
	connectTimedOut := r.Kind == Timeout && r.Unconnected
	switch {
	case w.throttled && r.Kind == Pass && (w.machine.state == Degraded || w.machine.last == Reset):
		r.Kind = Local // a 429 shows that connections work, but not that the check has recovered
	case r.Kind == Pass && !w.forbiddenSince.IsZero():
		r.Kind = NotReady
		r.Diagnosis = cause.Starting
		r.FailedChecks = []string{authorizerCheck}
		r.Err = fmt.Errorf("forbids %s, as an API server does while it starts", w.machine.config.Path)
	case r.Kind == Timeout && inPassWindow(&w.lastEtcdSuccess, now),
		(r.Kind == Unresolved || connectTimedOut) && w.requestsSucceed(now):
		r.Kind = Pass
		r.Diagnosis = cause.None
		r.Err = nil
		r.Note = "probe without response, but requests pass"
	case r.Kind == Timeout && o.alive:
		r.Kind = NotReady
		r.Diagnosis = cause.Hanging
		r.Err = fmt.Errorf("responds, but not to %s within %s", w.machine.config.Path, w.machine.config.Timeout)
		if w.etcd.confirmed { // /readyz alternates between hanging and failing, but the problem is the same
			r.FailedChecks = w.machine.checks
		}
	}
	return r
}

// recordForbidden tells a starting server from an address that always forbids the probe. A starting server
// responds 403 until it has loaded its RBAC rules, but allowed the probe before its restart.
func (w *worker) recordForbidden(r Result, now time.Time) {
	stillFetching := errors.Is(r.CredentialErr, context.DeadlineExceeded)
	showedReadiness := &w.showedReadiness.authenticated
	if r.Anonymous {
		showedReadiness = &w.showedReadiness.anonymous
	}
	switch {
	case r.CredentialErr != nil && !stillFetching && r.Kind == Pass && r.Code == http.StatusForbidden:
		*showedReadiness = false // it always forbids probes without a credential, and further ones may follow
		w.forbiddenSince = time.Time{}
	case r.Code == 0, r.CredentialErr != nil:
		w.forbiddenSince = time.Time{}
	case r.Code != http.StatusForbidden:
		*showedReadiness = r.Host == nil && (r.Code/100 == 2 || len(r.FailedChecks) > 0)
		w.forbiddenSince = time.Time{}
	case w.forbiddenSince.IsZero() && *showedReadiness && (r.Reconnected || w.machine.state != Ready):
		w.forbiddenSince = now
	case now.Sub(w.forbiddenSince) >= startupGrace: // the permission was removed
		*showedReadiness = false
		w.forbiddenSince = time.Time{}
	}
}
