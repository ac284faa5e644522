package health

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
)

const (
	// passWindow is how long a successful client request overrides a probe timeout, so that a server
	// is not ejected merely for being busy.
	passWindow = time.Second

	// passResolution is the precision of lastRequestSuccess. Skipping more frequent updates avoids
	// cache line contention on the hot path.
	passResolution = 100 * time.Millisecond
)

// Observe reports the outcome of a client request, for passive health checking. It never blocks.
//
// Refused, Unreachable, Unresolved, Reset and Timeout trigger a probe, and together count as one
// failure until that probe ends. ShuttingDown marks the target DEGRADED immediately, and Certificate
// marks it MISCONFIGURED. Other failures only trigger a probe.
//
// Pass and Alive take no lock, and are cheap enough to report for every request. Alive shows that the
// process runs, but does not excuse a hanging probe.
func (g *Group) Observe(id string, o ResultKind) { g.observe(id, o, explanation{}) }

// ObserveError classifies a request's error and reports it like [Group.Observe], with a reason that
// describes the error. A nil error is a Pass.
func (g *Group) ObserveError(id string, err error) {
	kind, reason := classify(err)
	g.observe(id, kind, explanation{diagnoseError(kind, err), reason})
}

func (g *Group) observe(id string, o ResultKind, reason explanation) {
	w := g.targetSet.Load().byID[id]
	if w == nil || o >= resultKinds {
		return
	}
	if o == Pass {
		w.recordRequestSuccess(time.Now().UnixNano())
		return
	}
	if o == Alive {
		storeCoarsely(&w.lastRequestSuccess, time.Now().UnixNano())
		return
	}
	w.post(func(in *inbox) {
		if in.kinds&(1<<o) == 0 {
			in.kinds |= 1 << o
			in.reasons[o] = cmp.Or(reason, explanation{kindDiagnoses[o], observedReasons[o]})
		}
	})
}

// recordRequestSuccess may be called from any goroutine.
func (w *worker) recordRequestSuccess(now int64) {
	storeCoarsely(&w.lastRequestSuccess, now)
	storeCoarsely(&w.lastEtcdSuccess, now)
}

func storeCoarsely(last *atomic.Int64, now int64) {
	// age is negative if the clock was set back.
	if age := now - last.Load(); age >= int64(passResolution) || age < 0 {
		last.Store(now)
	}
}

// requestsSucceed reports whether a client request has succeeded within passWindow.
func (w *worker) requestsSucceed(now time.Time) bool { return inPassWindow(&w.lastRequestSuccess, now) }

func inPassWindow(last *atomic.Int64, now time.Time) bool {
	age := now.UnixNano() - last.Load()
	return age >= 0 && age <= int64(passWindow)
}

// inbox collects input from other goroutines until the worker processes it.
type inbox struct {
	probe   bool                     // an on-demand probe was requested
	outlier bool                     // the outlier detector has flagged the target
	reasons [resultKinds]explanation // the first reason reported for each kind
	kinds   uint32                   // bit set of the observed kinds
}

// post updates the inbox under its lock, and wakes the worker.
func (w *worker) post(update func(*inbox)) {
	w.mu.Lock()
	update(&w.in)
	w.mu.Unlock()
	signal(w.wake)
}

func (w *worker) probeNow() {
	w.post(func(in *inbox) { in.probe = true })
}

// observedReasons holds the default reason for each kind of observation.
var observedReasons = [resultKinds]string{
	ShuttingDown: "responds to a request with \"shutting down\"",
	Refused:      "connection of a request refused",
	Unreachable:  "unreachable for a request",
	Unresolved:   "host name of a request not resolved",
	Timeout:      "no response to a request in time",
	Reset:        "connection of a request reset",
	Certificate:  "certificate does not verify on a request's connection",
}

// processInbox applies the pending observations and requests. It reports whether it moved the next
// probe to an earlier time.
func (w *worker) processInbox() bool {
	w.mu.Lock()
	in := w.in
	w.in = inbox{}
	w.mu.Unlock()

	now := time.Now()
	for kind := range resultKinds {
		if in.kinds&(1<<kind) == 0 {
			continue
		}
		// The data path reports a hanging request repeatedly. Only the first report triggers a probe.
		repeated := kind == Timeout && now.Sub(w.requestTimeouts.latest) <= passWindow
		in.probe = in.probe || !repeated
		if w.acceptObservation(kind, now) {
			w.status.LastError = in.reasons[kind].text
			w.status.LastErrorAt = now
			if kind == Timeout {
				if !repeated {
					w.requestTimeouts.first = now
				}
				w.requestTimeouts.latest = now
			}
			firstTimeout := kind.isTimeout() && !w.machine.timingOut() && !repeated
			w.machine.sample(kind, nil, in.reasons[kind], now, now, w.group.siblingsOf(w))
			if firstTimeout {
				w.group.probeSiblings(w)
			}
		}
	}
	if m := &w.machine; in.outlier && m.state == Ready && !w.currentOverdue().since.IsZero() {
		m.successes = 0
		m.setState(Suspect, Timeout, explanation{cause.Timeout, "no response to " + m.config.Path + " in time"}, now)
	}
	if in.outlier || in.kinds != 0 {
		w.publishAndNotify()
	}
	w.requested = w.requested || in.probe
	earliest := w.started.Add(minProbeGap)
	if !in.probe || w.inFlight || !earliest.Before(w.due) {
		return false
	}
	w.due = earliest
	return true
}

// acceptObservation reports whether an observation counts as a sample, and makes the next probe
// reconnect after a connection error. At most one failure counts towards DOWN between two probes,
// because a single network error can fail many concurrent requests.
func (w *worker) acceptObservation(kind ResultKind, now time.Time) bool {
	switch kind {
	case ShuttingDown:
		return true
	case Certificate:
		w.fresh = true
		return true
	case Refused, Unreachable, Reset:
		w.fresh = true // a probe on an existing connection would miss the problem
	case Timeout, Unresolved:
		// Ignore it while other requests succeed. At a DOWN server it adds nothing either: requests
		// there time out early, as soon as another server responds.
		if w.requestsSucceed(now) || w.machine.state == Down {
			return false
		}
	default:
		return false
	}
	first := !w.observed
	w.observed = true
	return first
}
