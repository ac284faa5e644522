package health

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// minProbeGap is the minimum time between the starts of two probes of one target. It coalesces
// bursts of on-demand probes.
const minProbeGap = 100 * time.Millisecond

// worker probes one target. Its goroutine owns the target's state machine. At any time, either one
// probe is in flight or the next one is scheduled.
type worker struct {
	group  *Group
	target Target

	wake               chan struct{}             // cap 1: the inbox is not empty
	lastRequestSuccess atomic.Int64              // time of the last successful client request, in Unix nanoseconds
	lastEtcdSuccess    atomic.Int64              // the same, of a request that needed etcd
	lastProbeSuccess   atomic.Int64              // time of the last successful probe, in Unix nanoseconds
	lastProbeData      atomic.Pointer[time.Time] // when a probe last got a TLS handshake or any response; never nil
	probeStart         atomic.Pointer[time.Time] // start of the probe in flight; nil if there is none
	// published is updated before OnTransition is called, and reported after it returns. The outlier
	// detector and other workers read reported, so they never act on a state before the balancer knows
	// it.
	published, reported atomic.Pointer[workerSnapshot]

	mu sync.Mutex
	in inbox // guarded by mu

	// Only the worker's goroutine uses the remaining fields.
	beat         *stall.Beat // heartbeat for the watchdog
	machine      stateMachine
	probes       int
	started      time.Time // start of the latest probe
	lastLimited  time.Time // start of the latest rate-limited probe
	inFlight     bool
	due          time.Time // when the next probe starts, unless one is in flight
	requested    bool      // an on-demand probe was requested since the latest probe started
	throttled    bool      // the latest probe got 429
	fresh        bool      // the next probe must use a new connection
	timedOut     bool      // the latest probe connected, but timed out
	observed     bool      // a passive failure was counted since the latest probe ended
	status       Status
	lastResponse probeResponse // response to the latest probe; zero if there was none

	etcd etcdFailure
	// showedReadiness says whether the latest response, apart from 403s during startupGrace, revealed the server's
	// readiness. Probes with and without a credential have different permissions.
	showedReadiness struct{ authenticated, anonymous bool }
	forbiddenSince  time.Time // when those 403s began; zero if there are none

	connectTime     time.Duration // see [silence.HealthData.Setup]
	overdueSince    time.Time     // when the probe in flight reached half of its timeout; otherwise zero
	lastActivity    time.Time     // when a probe last ended without a timeout, or after a TLS handshake
	unansweredSince time.Time     // start of the current series of probes that timed out or found no route
	responsiveSince time.Time     // see [silence.HealthData.AnsweringSince]
	recoveredAt     time.Time     // when the first probe after the latest timeout ended
	// requestTimeouts spans the latest series of request timeouts reported by the data path. A gap
	// longer than passWindow starts a new series.
	requestTimeouts struct{ first, latest time.Time }
}

func newWorker(g *Group, t Target, now time.Time) *worker {
	w := &worker{
		group:   g,
		target:  t,
		wake:    make(chan struct{}, 1),
		machine: newStateMachine(t, *g.config.Load(), now),
		status:  Status{ID: t.ID, URL: address(t.URL)},
	}
	w.lastProbeData.Store(new(time.Time))
	w.publish()
	w.reported.Store(w.published.Load())
	return w
}

// run probes the target until ctx is done, then waits for the probe in flight.
func (w *worker) run(ctx context.Context) {
	w.beat = w.group.options.Pulse.Beat(w.target.ID)
	defer w.beat.End()
	w.beat.Within(0)
	outcomes := make(chan probeOutcome)
	due := after(0)
	var halfTimeout, etcdGraceEnd <-chan time.Time
	defer func() {
		if w.inFlight {
			<-outcomes
			w.inFlight = false
		}
	}()
	for {
		select {
		case <-ctx.Done():
			return
		case <-w.wake:
			if w.processInbox() || w.applyPassthroughInterval() {
				due = after(time.Until(w.due))
			}
		case <-due:
			due = nil
			if w.inFlight {
				break
			}
			w.beat.Rest()
			if !w.group.options.Rest.Wait(ctx) {
				return
			}
			if wait := min(w.reserveProbe(), time.Second); wait > 0 { // the rate limit may be lifted, so check again
				w.due = time.Now().Add(wait)
				due = after(wait)
				w.beat.Within(wait)
				break
			}
			w.startProbe(ctx, outcomes)
			halfTimeout = time.After(w.timeout() / 2)
		case now := <-halfTimeout:
			w.markOverdue(now)
		case <-etcdGraceEnd:
			w.group.probeSiblings(w) // detectLostEtcd needs a response from after this time
		case o := <-outcomes:
			w.inFlight = false
			w.overdueSince = time.Time{}
			halfTimeout = nil
			if ctx.Err() != nil {
				return
			}
			w.handleOutcome(ctx, o, outcomes)
			if !w.inFlight {
				due = after(time.Until(w.due))
				w.beat.Within(time.Until(w.due))
			}
			etcdGraceEnd = w.etcd.graceEnd()
		}
	}
}

// scheduleNext sets the time of the next probe. Immediate and on-demand probes still wait for
// minProbeGap, so that a probe that fails instantly cannot cause a busy loop.
func (w *worker) scheduleNext(now time.Time) {
	wait := w.machine.nextDelay(now, w.group.options.Random())
	w.due = now.Add(wait)
	earliest := w.started.Add(minProbeGap)
	requestedSooner := w.requested && earliest.Before(w.due)
	if wait == 0 || requestedSooner {
		w.due = earliest
	}
	if wait > passthroughInterval {
		w.applyPassthroughInterval()
	}
}

// after is like [time.After], but avoids a timer if wait is not positive (go.dev/issue/78156).
func after(wait time.Duration) <-chan time.Time {
	if wait > 0 {
		return time.After(wait)
	}
	immediately := make(chan time.Time)
	close(immediately)
	return immediately
}
