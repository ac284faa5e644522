package health

import (
	"context"
	"crypto/tls"
	"net/http/httptrace"
	"slices"
	"time"
)

// The requests within a passthrough connection cannot be retried or moved: they hang until it is reset.
// So a server with such connections is probed more often, and loses them before it is DOWN. See
// docs/adr/0048 for the reasons behind the times.

const (
	// passthroughInterval replaces the default probe interval.
	passthroughInterval = time.Second
	// passthroughSilence is how long a server may send nothing, from the start of a probe. The next probe
	// dials after 2 s, and TCP repeats its SYN 1 s later, so a gap of 2.7 s ends in time.
	passthroughSilence = 3300 * time.Millisecond
	// sendingGrace is how long data keeps the connections of a server that responds to no probe. The data may
	// be only HTTP/2 pings, and a node that cannot renew its lease is NotReady after 40 to 50 s.
	sendingGrace = 25 * time.Second
	// confirmationLead is how long before a reset the probes start that have to confirm it.
	confirmationLead = 300 * time.Millisecond
)

// passthrough calls [Options.Passthrough].
func (w *worker) passthrough() (open bool, received time.Time) {
	if f := w.group.options.Passthrough; f != nil {
		return f(w.target.ID)
	}
	return false, time.Time{}
}

// applyPassthroughInterval reports whether it has moved the next probe to an earlier time.
func (w *worker) applyPassthroughInterval() bool {
	m := &w.machine
	due := w.started.Add(passthroughInterval)
	if w.inFlight || !due.Before(w.due) || !m.state.usable() || m.config.Interval != DefaultConfig().Interval {
		return false
	}
	open, _ := w.passthrough()
	if open {
		w.due = due
	}
	return open
}

// traceProbeData returns a context whose requests update lastProbeData.
func (w *worker) traceProbeData(ctx context.Context) context.Context {
	received := func() { w.lastProbeData.Store(new(time.Now())) }
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotFirstResponseByte: received,
		TLSHandshakeDone: func(_ tls.ConnectionState, err error) {
			if err == nil {
				received()
			}
		},
	})
}

// silenceLimit returns passthroughSilence for the target's configuration and network. It grows in
// proportion to the time that probes take to mark the target DOWN, and never exceeds that time.
func (w *worker) silenceLimit() time.Duration {
	d := DefaultConfig()
	untilDown := time.Duration(w.machine.config.UnhealthyThreshold) * w.timeout()
	scale := max(1, float64(untilDown)/float64(d.Timeout)/float64(d.UnhealthyThreshold))
	return min(untilDown, time.Duration(scale*float64(passthroughSilence))+2*w.connectTime)
}

// passthroughDetector decides when to reset passthrough connections. Only the goroutine of [Group.Run]
// uses it.
type passthroughDetector struct {
	group *Group
	// polled is the time of the last call of poll, and runningSince the end of the last long gap between
	// two calls. While this process was stalled, it could not have received anything.
	polled, runningSince time.Time
}

// poll checks the targets that have passthrough connections. It runs every slowRequestPoll.
func (d *passthroughDetector) poll(now time.Time) {
	if now.Sub(d.polled) > stallThreshold {
		d.runningSince = now
	}
	d.polled = now
	for _, w := range d.group.targetSet.Load().list {
		open, received := w.passthrough()
		if !open {
			continue
		}
		p := w.reported.Load()
		if now.Sub(p.status.LastProbe) >= passthroughInterval {
			signal(w.wake) // the next probe may have been scheduled before the first connection
		}
		if d.downAndQuiet(w, p, received) || d.unresponsive(w, p, received) || d.withoutEtcd(w, p) {
			report(d.group.options.OnResetPassthrough, w)
		}
	}
}

// downAndQuiet reports whether a DOWN target's passthrough connections have received nothing for too long.
// As for OnReplaced, any server that responds can take over.
func (d *passthroughDetector) downAndQuiet(w *worker, p *workerSnapshot, received time.Time) bool {
	if !p.connectionsHung || !p.status.Cause.isUnanswered() {
		return false
	}
	passes := func(r probeResponse) bool { return r.kind == Pass }
	if limit := p.failingSince.Add(sendingGrace); received.After(limit) && d.siblingHealthyFor(w, p.failingSince, sendingGrace, passes) {
		received = limit
	}
	end := latest(p.failingSince, received, d.runningSince).Add(p.silenceLimit)
	d.probeBefore(end, w, p) // its probes back off, and may have missed the end of a gap
	return !d.polled.Before(end) && d.group.siblingsOf(w).anyResponded(p.failingSince, p.lastFailure)
}

// unresponsive reports whether a target has sent nothing at all for too long.
func (d *passthroughDetector) unresponsive(w *worker, p *workerSnapshot, received time.Time) bool {
	if p.unansweredSince.IsZero() || p.status.State == Ready || w.requestsSucceed(d.polled) {
		return false
	}
	since := latest(p.unansweredSince, received, *w.lastProbeData.Load())
	return d.siblingHealthyFor(w, since, p.silenceLimit, func(r probeResponse) bool { return r.kind == Pass })
}

// withoutEtcd is like [outlierDetector.detectLostEtcd], but counts from the start of the server's own check.
func (d *passthroughDetector) withoutEtcd(w *worker, p *workerSnapshot) bool {
	return p.etcd.confirmed && p.status.State == Degraded &&
		d.siblingHealthyFor(w, p.etcd.checkBegan, etcdGrace, func(r probeResponse) bool { return r.fast && r.ready })
}

// siblingHealthyFor reports whether another server has been continuously healthy for a period after since.
func (d *passthroughDetector) siblingHealthyFor(
	w *worker, since time.Time, period time.Duration, healthy func(probeResponse) bool,
) bool {
	return slices.ContainsFunc(d.group.active(), func(other *worker) bool {
		p := other.reported.Load()
		r := p.lastResponse
		if p.status.State != Ready || !healthy(r) || !p.overdue.since.IsZero() || r.server == w.target.server() {
			return false
		}
		end := latest(since, d.runningSince, r.servingSince, p.responsiveness.AnsweringSince).Add(period)
		return d.probeBefore(end, other, p) && !d.polled.Before(end)
	})
}

// probeBefore requests a probe of a target once end is near, and reports whether that probe has finished.
func (d *passthroughDetector) probeBefore(end time.Time, w *worker, p *workerSnapshot) (finished bool) {
	from := end.Add(-confirmationLead)
	finished = !p.status.LastProbe.Before(from)
	if !finished && !d.polled.Before(from) && w.probeStart.Load() == nil {
		w.probeNow()
	}
	return finished
}

func latest(times ...time.Time) time.Time { return slices.MaxFunc(times, time.Time.Compare) }
