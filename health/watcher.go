package health

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

const (
	livezPath = "/livez"
	// pingPath answers without asking etcd. When etcd hangs, /readyz and /livez
	// can be as silent as those of a hung process.
	pingPath = "/livez/ping"

	// Every freshEvery-th probe uses a new connection, to find a dead listener
	// or an expired certificate behind a connection that still works.
	freshEvery = 10

	// probeGap is the minimum time between the starts of two requested probes,
	// however many are requested.
	probeGap = 100 * time.Millisecond
)

// watcher is one target with the goroutine that owns its state machine. At most one probe is under
// way, and while none is, the next one is planned.
type watcher struct {
	group  *Group
	target Target

	wake        chan struct{}             // cap 1: the inbox is not empty
	lastPass    atomic.Int64              // when the server last answered a request, in Unix nanoseconds
	probePassed atomic.Int64              // when it last passed a probe, likewise
	probing     atomic.Pointer[time.Time] // when the probe under way began; nil: there is none
	// published is replaced before OnTransition is called, and reported follows afterwards. The judge
	// and the other watchers read reported, so they act only on states that the balancer has too.
	published, reported atomic.Pointer[published]

	mu sync.Mutex
	in inbox // guarded by mu

	// The rest belongs to the goroutine.
	beat      *stall.Beat
	machine   machine
	probes    int
	started   time.Time // of the latest probe
	turn      time.Time // when the latest probe began that the pacer has limited
	inFlight  bool
	due       time.Time // of the next probe, unless one is in flight
	asked     bool      // somebody has asked for a probe since the latest one began
	throttled bool      // the latest probe got 429
	fresh     bool      // the next probe must dial
	timedOut  bool      // the latest probe had a connection, and no answer in time
	observed  bool      // a passive sample was counted since the latest probe's end
	status    Status
	answer    answer // of the latest probe; zero if it had none

	setup          time.Duration // see [silence.Evidence]
	overdue        time.Time     // when the probe under way had used half of its time; zero unless inFlight
	heard          time.Time     // the latest sign of life in a probe
	answeringSince time.Time     // see [silence.Evidence]
	silenceEnded   time.Time     // while the target answers, when it began to again after its last timeout
	// unserved is the latest series of reports that a request has no answer, each within passWindow
	// of the one before.
	unserved struct{ first, latest time.Time }
}

// published is what other goroutines see of a watcher; immutable.
type published struct {
	status   Status
	answer   answer
	slow     bool // in use as a last resort only
	evidence silence.Evidence

	// For the judge. A stranded target is DOWN, and the two times are those of its [machine].
	owes                      unanswered
	stranded                  bool
	failingSince, lastFailure time.Time
}

// outcome is what a finished probe sends to the watcher's goroutine.
type outcome struct {
	liveness bool // of /livez
	result   Result
	answered bool // timed out, but pingPath was answered meanwhile
}

func newWatcher(g *Group, t Target, now time.Time) *watcher {
	w := &watcher{
		group:   g,
		target:  t,
		wake:    make(chan struct{}, 1),
		machine: newMachine(t, *g.config.Load(), now),
		status:  Status{ID: t.ID, URL: address(t.URL)},
	}
	w.publish()
	w.reported.Store(w.published.Load())
	return w
}

// run probes until ctx is done, and leaves no probe behind.
func (w *watcher) run(ctx context.Context) {
	w.beat = w.group.options.Pulse.Beat(w.target.ID)
	defer w.beat.End()
	w.beat.Within(0)
	outcomes := make(chan outcome)
	due := after(0)
	var overdue <-chan time.Time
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
			if w.absorb() {
				due = after(time.Until(w.due))
			}
		case <-due:
			due = nil
			if w.inFlight {
				break
			}
			if w.beat.Rest(); !w.group.options.Rest.Wait(ctx) {
				return
			}
			if wait := min(w.delay(), time.Second); wait > 0 { // the pace may change meanwhile
				w.due = time.Now().Add(wait)
				due = after(wait)
				w.beat.Within(wait)
				break
			}
			w.probe(ctx, outcomes)
			overdue = time.After(w.timeout() / 2)
		case now := <-overdue:
			w.noteOverdue(now)
		case o := <-outcomes:
			w.inFlight, w.overdue, overdue = false, time.Time{}, nil
			if ctx.Err() != nil {
				return
			}
			if w.finish(ctx, o, outcomes) {
				due = after(time.Until(w.due))
				w.beat.Within(time.Until(w.due))
			}
		}
	}
}

// after is [time.After], but sets no timer for a time that has come (go.dev/issue/78156).
func after(wait time.Duration) <-chan time.Time {
	if wait > 0 {
		return time.After(wait)
	}
	now := make(chan time.Time)
	close(now)
	return now
}

var (
	probing         = guard.At("health probe")
	probingLiveness = guard.At("liveness probe")
	pinging         = guard.At("ping probe")
)

// faulty is the result of a probe that panicked: it says nothing about the server.
var faulty = Result{Kind: Local, Err: guard.ErrPanicked}

// timeout returns how long a probe may take.
func (w *watcher) timeout() time.Duration { return w.evidence().Allow(w.machine.config.Timeout) }

// passedKey is the key of a probe's context for the target's probePassed. An [HTTPProber] sets that
// time itself, so that further questions of a [Prober] around it do not count as silence.
type passedKey struct{}

// probe requests the configured path in a goroutine that ends with the answer.
func (w *watcher) probe(ctx context.Context, outcomes chan<- outcome) {
	w.machine.config = *w.group.config.Load()
	path, timeout := w.machine.config.Path, w.timeout()
	fresh := w.fresh || w.probes%freshEvery == 0
	w.fresh, w.asked = false, false
	w.probes++
	w.started = time.Now()
	w.probing.Store(new(w.started))
	w.inFlight = true
	w.beat.Within(timeout)
	// After a silent probe, find out whether the process or only a check hangs.
	silent := w.timedOut
	o := outcome{result: faulty}
	probing.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		ping := make(chan bool, 1)
		if silent {
			answered := false
			pinging.Go(func() { answered = w.group.prober.Probe(ctx, w.target, pingPath, fresh).Code != 0 }, func() { ping <- answered })
		}
		o.result = w.group.prober.Probe(context.WithValue(ctx, passedKey{}, &w.probePassed), w.target, path, fresh)
		if silent {
			if o.result.Kind != Timeout {
				cancel()
			}
			o.answered = <-ping && o.result.Kind == Timeout
		}
	}, func() { outcomes <- o })
}

// probeLiveness requests /livez after an answer that is not a pass.
func (w *watcher) probeLiveness(ctx context.Context, outcomes chan<- outcome) {
	timeout := w.timeout()
	w.inFlight = true
	w.beat.Within(timeout)
	o := outcome{liveness: true, result: faulty}
	probingLiveness.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, timeout)
		defer cancel()
		o.result = w.group.prober.Probe(ctx, w.target, livezPath, false)
	}, func() { outcomes <- o })
}

// absorb processes the inbox and reports whether the next probe is now due
// earlier.
func (w *watcher) absorb() bool {
	in := w.takeInbox()
	now := time.Now()
	for kind := range resultKinds {
		if in.kinds&(1<<kind) == 0 {
			continue
		}
		// A request may stay unanswered for a minute, and is reported all the time.
		repeated := kind == Timeout && now.Sub(w.unserved.latest) <= passWindow
		in.probe = in.probe || !repeated
		if w.counts(kind, now) {
			w.status.LastError = in.seen[kind]
			if kind == Timeout {
				if !repeated {
					w.unserved.first = now
				}
				w.unserved.latest = now
			}
			firstLate := kind.late() && !w.machine.late() && !repeated
			w.machine.sample(kind, nil, in.seen[kind], now, now, w.group.view(w))
			if firstLate {
				w.group.wakeOthers(w)
			}
		}
	}
	if m := &w.machine; in.silent && m.state == Ready && !w.owes().since.IsZero() {
		m.passes = 0
		m.become(Suspect, Timeout, "no answer to "+m.config.Path+" in time", now)
	}
	if in.silent || in.kinds != 0 {
		w.settle()
	}
	w.asked = w.asked || in.probe
	soon := w.started.Add(probeGap)
	if !in.probe || w.inFlight || !soon.Before(w.due) {
		return false
	}
	w.due = soon
	return true
}

// counts reports whether an observation counts as a sample. Of those that lead
// to DOWN, only one counts between two probes: many requests that fail together
// are one failure.
func (w *watcher) counts(kind Observation, now time.Time) bool {
	switch kind {
	case ShuttingDown:
		return true
	case Certificate:
		w.fresh = true
		return true
	case Refused, Unreachable, Reset:
		w.fresh = true // a kept connection would hide it
	case Timeout, Unresolved:
		// A request gives up its wait at a DOWN server as soon as another one answers.
		if w.passing(now) || w.machine.state == Down {
			return false
		}
	default:
		return false
	}
	first := !w.observed
	w.observed = true
	return first
}

// finish processes a probe's outcome and reports whether the next probe is
// planned; if not, /livez is probed first.
func (w *watcher) finish(ctx context.Context, o outcome, outcomes chan<- outcome) (planned bool) {
	now := time.Now()
	if o.liveness {
		w.liveness(o.result, now)
		w.plan(now)
		return true
	}
	defer w.probing.Store(nil) // not before the state includes the result
	w.timedOut = o.result.Kind == Timeout
	w.observed, w.setup = false, o.result.setup
	if w.throttled = o.result.Code == http.StatusTooManyRequests && o.result.Kind != NotReady; w.throttled {
		w.group.pacer.throttle(w.started, w.machine.config.Interval)
	}
	if o.result.Kind == Pass && w.probePassed.Load() < w.started.UnixNano() {
		w.probePassed.Store(now.UnixNano())
	}
	w.noteContact(o.result, now)
	if w.group.options.OnProbe != nil {
		w.group.options.OnProbe(w.target.ID, o.result)
	}
	r := w.adjustResult(o, now)
	first := r.Kind == NotReady && w.machine.reds == 0 || r.Kind.late() && !w.machine.late()
	reason := w.record(o, r)
	w.sample(o, r, reason, now)
	if first {
		w.group.wakeOthers(w) // so that they can refute it
	}
	if r.Kind == NotReady && !o.answered {
		w.probeLiveness(ctx, outcomes)
		return false
	}
	w.plan(now)
	return true
}

// liveness processes the answer of /livez.
func (w *watcher) liveness(r Result, now time.Time) {
	if errors.Is(r.Err, guard.ErrPanicked) {
		return
	}
	w.machine.alive(r.Kind == Pass, r.Reason(livezPath), now, w.group.view(w))
	w.settle()
}

// record stores a probe's result for the status and the other watchers; r is
// the result of adjustResult. It returns the reason.
func (w *watcher) record(o outcome, r Result) (reason string) {
	reason = r.Reason(w.machine.config.Path)
	if r.CredentialErr != nil {
		reason += " (probed without a credential: none could be obtained)"
	}
	w.status.LastProbe = w.started
	if r.Kind != Pass {
		w.status.LastError = reason
	}
	w.answer = answer{}
	switch {
	case r.Kind != o.result.Kind && !o.answered: // requests pass, but the probe has no answer
	case r.Kind == Pass, r.Kind == NotReady, r.Kind == Credential:
		took := time.Unix(0, w.probePassed.Load()).Sub(w.started)
		w.answer = answer{server: w.target.server(), started: w.started, kind: r.Kind, checks: r.FailedChecks, prompt: r.Kind == Pass && took <= w.timeout()/4}
	}
	return reason
}

// sample feeds a probe's result to the state machine, and publishes the new
// state.
func (w *watcher) sample(o outcome, r Result, reason string, now time.Time) {
	if w.machine.late() {
		w.silenceEnded = now
	}
	w.machine.sample(r.Kind, r.FailedChecks, reason, w.started, now, w.group.view(w))
	if r.Kind == Pass && w.machine.state == Ready {
		w.machine.reason = reason
	}
	if r.Kind == NotReady && o.answered {
		w.machine.alive(true, "", now, w.group.view(w))
	}
	w.settle()
}

// adjustResult corrects a probe's result by what else is known: a missing answer is
// not always a failure.
func (w *watcher) adjustResult(o outcome, now time.Time) Result {
	r := o.result
	switch {
	case w.throttled && r.Kind == Pass && (w.machine.state == Degraded || w.machine.last == Reset):
		r.Kind = Local // a 429 shows that connections work, but not that the check has recovered
	case (r.Kind == Timeout || r.Kind == Unresolved) && w.passing(now):
		r.Kind, r.Err, r.Note = Pass, nil, "probe without answer, but requests pass"
	case r.Kind == Timeout && o.answered:
		r.Kind = NotReady
		r.Err = fmt.Errorf("answers, but not to %s within %s", w.machine.config.Path, w.machine.config.Timeout)
	}
	return r
}

// plan sets when the next probe is due. A probe that is due at once, or was requested, still keeps
// probeGap from the previous one, which may have ended without waiting for anything.
func (w *watcher) plan(now time.Time) {
	wait := w.machine.next(now, w.group.jitter())
	w.due = now.Add(wait)
	if soon := w.started.Add(probeGap); wait == 0 || w.asked && soon.Before(w.due) {
		w.due = soon
	}
}

// settle publishes the state, reports the transitions, and wakes the judge.
func (w *watcher) settle() {
	g, m := w.group, &w.machine
	transitions := m.take()
	w.publish()
	for _, t := range transitions {
		if g.options.OnTransition != nil {
			g.options.OnTransition(t)
		}
	}
	w.reported.Store(w.published.Load())
	signal(g.sampled)
	if len(transitions) == 0 || m.state.usable() {
		return
	}
	if others := g.view(w); !others.usable || m.stranded() && !others.answersSince(m.failingSince, m.lastFailure) {
		g.wakeOthers(w) // one of them may be able to take over
	}
}

func (w *watcher) publish() {
	m := &w.machine
	s := w.status
	s.State, s.Since, s.Reason, s.Cause = m.state, m.since, m.reason, m.cause
	s.Starting = m.reds > 0 && m.starting(time.Now())
	a := w.answer
	if m.state == Ready || m.state == Degraded && a.kind == NotReady {
		a.inUse = m.since
		if w.silenceEnded.After(m.since) { // a DEGRADED target keeps its state through a pause
			a.inUse = w.silenceEnded
		}
	}
	w.published.Store(&published{
		status: s, answer: a, slow: m.slow(), evidence: w.evidence(),
		owes: w.owes(), stranded: m.stranded(), failingSince: m.failingSince, lastFailure: m.lastFailure,
	})
}

// address is the URL without its user information and query.
func address(u *url.URL) string {
	if u == nil {
		return ""
	}
	return (&url.URL{Scheme: u.Scheme, Host: u.Host, Path: u.Path, RawPath: u.RawPath}).String()
}
