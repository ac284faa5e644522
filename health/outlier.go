package health

import (
	"maps"
	"slices"
	"time"
)

// outlierDetector finds servers that are unresponsive while others in the group respond. Only the
// goroutine of [Group.Run] uses it. Package silence handles unresponsive connections.
//
// A timeout alone does not show that failing over would help, because the whole cluster may be slow. A
// server is an outlier only if it has an overdue probe or request, no other request to it succeeds,
// and another server has responded in the meantime.
//
// An outlier becomes SUSPECT, and its reads and watches move immediately (OnSilence). Its other
// requests are aborted once it is DOWN (OnReplaced). If no other server responds, an unresponsive
// server stays in use as a last resort.
type outlierDetector struct {
	group *Group
	// replaced holds the start of the last DOWN period reported to OnReplaced, to report each only
	// once.
	replaced map[*worker]time.Time
	// probedAt holds when a slow request last triggered a probe, by target ID. Entries expire after
	// slowRequestCooldown.
	probedAt map[string]time.Time
}

// overdue records a probe or request that the server has not responded to in time. The zero value
// means that there is none.
type overdue struct {
	// since is when the response became overdue. Siblings' probes count only if they start later.
	since time.Time
	// staleAfter makes this record obsolete if any request or probe succeeds after that time.
	staleAfter time.Time
	// timedOut is true after a full timeout, and false if a probe has only reached half of it.
	timedOut bool
}

const (
	// A request that is pending for slowRequestThreshold triggers a probe of its server. Nearly all
	// responses are faster, and probes are cheap.
	slowRequestThreshold = 250 * time.Millisecond
	slowRequestPoll      = 100 * time.Millisecond
	// slowRequestCooldown is the minimum time between two such probes of one server. Some requests are
	// legitimately slow, for example because of a webhook, and must not cause a flood of probes.
	slowRequestCooldown = 2 * time.Second
)

// probeSlowTargets probes servers with slow requests, to detect a hang before the next periodic probe.
func (d *outlierDetector) probeSlowTargets(now time.Time) {
	maps.DeleteFunc(d.probedAt, func(_ string, at time.Time) bool { return now.Sub(at) >= slowRequestCooldown })
	for _, id := range d.group.options.Waiting(slowRequestThreshold) {
		if _, recently := d.probedAt[id]; !recently {
			d.probedAt[id] = now
			d.group.ProbeNow(id)
		}
	}
}

// detect checks every target, and reports the outliers.
func (d *outlierDetector) detect(now time.Time) {
	g := d.group
	targets := g.targetSet.Load()
	maps.DeleteFunc(d.replaced, func(w *worker, _ time.Time) bool { return targets.byID[w.target.ID] != w })
	for _, w := range targets.list {
		switch p := w.reported.Load(); {
		case p.connectionsHung:
			// Require a failure after the sibling began serving, so that connections survive a network
			// outage from which all servers recover together.
			alreadyReported := d.replaced[w].Equal(p.status.Since)
			if !alreadyReported && g.siblingsOf(w).anyResponded(p.failingSince, p.lastFailure) {
				d.replaced[w] = p.status.Since
				report(g.options.OnReplaced, w)
			}
		case p.etcd.confirmed && p.status.State == Degraded:
			d.detectLostEtcd(w, p.etcd.since)
		case !p.status.State.usable() || !w.isOutlier(p.overdue, now):
			continue
		case p.status.State == Ready:
			// Have the worker mark the target SUSPECT first, so that moved requests do not return to it.
			// That transition triggers detect again.
			w.post(func(in *inbox) { in.outlier = true })
		default:
			report(g.options.OnSilence, w)
		}
	}
}

func report(callback func(id string), w *worker) {
	if callback != nil {
		callback(w.target.ID)
	}
}

// isOutlier applies the rule described at [outlierDetector]. Before a full timeout it is stricter: the
// sibling must have responded quickly, and must not be another route to the same server.
func (w *worker) isOutlier(o overdue, now time.Time) bool {
	switch {
	case o.since.IsZero(), w.lastSuccess() > o.staleAfter.UnixNano():
		return false
	case o.timedOut:
		responds := w.requestsSucceed(now) || w.lastRequestSuccess.Load() > o.staleAfter.UnixNano()
		return !responds && w.group.siblingsOf(w).anyResponded(o.since, now)
	}
	others := w.group.siblingsOf(w)
	others.responses = slices.DeleteFunc(others.responses, func(resp probeResponse) bool {
		return !resp.fast || resp.server == w.target.server()
	})
	return others.anyResponded(o.since, now)
}

// currentOverdue returns the target's overdue probe or request. It runs on the worker's goroutine.
func (w *worker) currentOverdue() overdue {
	if m := &w.machine; m.timingOut() {
		since := m.timingOutSince
		if m.lastTimeout.Equal(w.requestTimeouts.latest) && w.requestTimeouts.first.Before(since) {
			since = w.requestTimeouts.first // the request has been hanging since before the last successful probe
		}
		return overdue{since: since, staleAfter: m.lastTimeout, timedOut: true}
	}
	return overdue{since: w.overdueSince, staleAfter: w.started}
}

// markOverdue is called when a probe reaches half of its timeout. It does nothing if the previous
// probe was slow too, or if lastSuccess is after the start of this probe.
func (w *worker) markOverdue(now time.Time) {
	if w.lastResponse.fast && w.lastSuccess() < w.started.UnixNano() {
		w.overdueSince = now
		w.publishAndNotify()
		w.group.probeSiblings(w)
	}
}

// lastSuccess returns the time of the last successful probe or request that needed etcd, in Unix nanoseconds.
func (w *worker) lastSuccess() int64 {
	return max(w.lastEtcdSuccess.Load(), w.lastProbeSuccess.Load())
}
