package health

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/idle"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Options holds a group's callbacks and dependencies. All fields are optional. No callback is called
// with a lock held.
type Options struct {
	// OnTransition is called for each [Transition], in order per target. It runs on the target's
	// goroutine, so the target is not probed until it returns.
	OnTransition func(Transition)
	// OnProbe is called after each probe of the configured path, on the target's goroutine.
	OnProbe func(id string, r Result)
	// OnSilence is called for a target that is unresponsive or has lost etcd, while another target
	// responds. The caller should move pending reads and watches elsewhere. It is called repeatedly
	// while the condition lasts, on the goroutine of Run.
	OnSilence func(id string)
	// OnReplaced is called when a target is DOWN and another target can take over. The caller should
	// close its connections to the target. It is called at most once per DOWN period, on the goroutine
	// of Run.
	OnReplaced func(id string)
	// OnStale is called for a target that has been without etcd for over 4 s while another server is
	// healthy. The caller should end whatever would keep getting stale data there. It is called
	// repeatedly while the condition lasts, on the goroutine of Run.
	OnStale func(id string)
	// Passthrough reports whether a target has passthrough connections, and when any of them last
	// received data. With the default interval, such a target is probed every second. It must not block.
	Passthrough func(id string) (open bool, received time.Time)
	// OnResetPassthrough is called for such a target if it sends nothing at all or has lost etcd, while
	// another server can take over. It is called repeatedly while the condition lasts, on the goroutine
	// of Run.
	OnResetPassthrough func(id string)
	// Standby reports whether a target gets no requests whatever its state. Such a target is probed, but
	// has no effect on the states and probes of the others.
	Standby func(id string) bool
	// Waiting returns the targets at which a request has been pending for longer than the given time.
	// The group probes them early. It is polled on the goroutine of Run.
	Waiting func(longer time.Duration) (ids []string)
	// OnTrouble is called when a cluster-wide problem begins or changes, such as "all API servers fail
	// readyz check [etcd]" or [AllSlow], and with "" when it ends. It runs on the goroutine of Run.
	OnTrouble func(problem string)
	// Unused reports whether no client uses a target. In a group of more than three, such targets
	// are probed less often, so that more addresses do not mean more probes.
	Unused func(id string) bool
	// Random returns numbers in [0,1) for jitter. The default is [rand.Float64].
	Random func() float64
	// Pulse is the watchdog that detects a stuck goroutine of the group.
	Pulse stall.Subject
	// Rest is the gate for idle mode. No probe starts while it is closed.
	Rest *idle.Gate
}

// Group checks the health of one cluster's upstreams. All methods are safe for concurrent use.
type Group struct {
	config  atomic.Pointer[Config]
	prober  Prober
	options Options

	limiter   probeLimiter
	running   atomic.Bool
	mu        sync.Mutex // serialises Set
	targetSet atomic.Pointer[targetSet]
	changed   chan struct{} // cap 1: Set was called
	sampled   chan struct{} // cap 1: a worker has published a new snapshot
	problem   string        // the last value given to OnTrouble; used only by Run
}

// targetSet is the immutable set of targets, in the order of Set.
type targetSet struct {
	byID map[string]*worker
	list []*worker
}

// NewGroup returns a group without targets. Nothing is probed before Run.
func NewGroup(cfg Config, p Prober, opts Options) *Group {
	if opts.Random == nil {
		opts.Random = rand.Float64
	}
	g := &Group{
		prober:  p,
		options: opts,
		changed: make(chan struct{}, 1),
		sampled: make(chan struct{}, 1),
	}
	g.config.Store(new(cfg.withDefaults()))
	g.targetSet.Store(&targetSet{})
	return g
}

// Configure replaces the configuration, and probes every target immediately with the new settings.
// Targets keep their states and counters.
func (g *Group) Configure(cfg Config) {
	g.config.Store(new(cfg.withDefaults()))
	g.ProbeNow("")
}

// Run probes until ctx is done, then waits for its goroutines and returns nil.
// It returns an error at once if the group runs already.
func (g *Group) Run(ctx context.Context) error {
	if !g.running.CompareAndSwap(false, true) {
		return errors.New("health: group runs already")
	}
	defer g.running.Store(false)

	r := &runner{group: g, active: map[*worker]task{}, stopping: map[string]chan struct{}{}}
	defer r.all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	beat := g.options.Pulse.Beat("")
	defer beat.End()
	detector := outlierDetector{group: g, replaced: map[*worker]time.Time{}, probedAt: map[string]time.Time{}}
	passthrough := passthroughDetector{group: g}
	var tick <-chan time.Time
	if g.options.Waiting != nil || g.options.Passthrough != nil {
		tick = time.Tick(slowRequestPoll)
	}
	r.reconcile(ctx)
	for {
		beat.Rest()
		select {
		case <-ctx.Done():
			return nil
		case <-g.changed:
			beat.Within(0)
			r.reconcile(ctx)
			g.reportCommonProblem()
		case <-g.sampled:
			beat.Within(0)
			detector.detect(time.Now())
			g.reportCommonProblem()
		case now := <-tick:
			beat.Within(0)
			if g.options.Waiting != nil {
				detector.probeSlowTargets(now)
			}
			passthrough.poll(time.Now()) // after a stall, now is when the tick was due
			beat.Rest()
			g.options.Rest.Wait(ctx)
		}
	}
}

// Set replaces the targets. A target keeps its state if its ID and URL are unchanged. Duplicate IDs
// after the first are ignored.
func (g *Group) Set(targets []Target) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.targetSet.Load()
	next := &targetSet{byID: make(map[string]*worker, len(targets))}
	now := time.Now()
	for _, t := range targets {
		if next.byID[t.ID] != nil {
			continue
		}
		w := old.byID[t.ID]
		if w == nil || address(w.target.URL) != address(t.URL) {
			w = newWorker(g, t, now)
		}
		next.byID[t.ID] = w
		next.list = append(next.list, w)
	}
	g.targetSet.Store(next)
	signal(g.changed)
}

// ProbeNow requests an immediate probe of one target, or of all targets if id is "". It never blocks.
// Calls within 100 ms of a probe's start are coalesced into one further probe.
func (g *Group) ProbeNow(id string) {
	for _, w := range g.targetSet.Load().list {
		if id == "" || id == w.target.ID {
			w.probeNow()
		}
	}
}

// AwaitProbe waits until a target has passed a probe since the given time, has failed one, or has
// changed its state, and OnTransition has returned. It reports whether it had to wait.
func (g *Group) AwaitProbe(ctx context.Context, id string, since time.Time) (waited bool) {
	const poll = 5 * time.Millisecond
	for was := g.State(id); ctx.Err() == nil; waited = true {
		w := g.targetSet.Load().byID[id]
		if w == nil {
			break
		}
		s := w.published.Load().status
		probed := w.lastProbeSuccess.Load() >= since.UnixNano() || !s.LastProbe.Before(since)
		reported := w.reported.Load().status.State == s.State
		if reported && (probed || s.State != was) {
			break
		}
		if reported && w.probeStart.Load() == nil {
			w.probeNow()
		}
		select {
		case <-time.After(poll):
		case <-ctx.Done():
		}
	}
	return waited
}

// State returns the state of a target, or Down if it is not in the group.
func (g *Group) State(id string) State {
	if w := g.targetSet.Load().byID[id]; w != nil {
		return w.published.Load().status.State
	}
	return Down
}

// Status returns the status of a target; ok is false if it is not in the group.
func (g *Group) Status(id string) (s Status, ok bool) {
	w := g.targetSet.Load().byID[id]
	if w == nil {
		return Status{}, false
	}
	return w.published.Load().status, true
}

// Snapshot returns the status of all targets, in the order of Set.
func (g *Group) Snapshot() []Status {
	r := g.targetSet.Load()
	all := make([]Status, len(r.list))
	for i, w := range r.list {
		all[i] = w.published.Load().status
	}
	return all
}

// reportCommonProblem calls OnTrouble if the problem that all targets share has changed.
func (g *Group) reportCommonProblem() {
	active := g.active()
	responses := make([]probeResponse, 0, len(active))
	lastResort := false
	for _, w := range active {
		p := w.published.Load()
		lastResort = lastResort || p.lastResort
		if p.lastResponse.kind != Unprobed {
			responses = append(responses, p.lastResponse)
		}
	}
	problem := commonProblem(strings.TrimPrefix(g.config.Load().Path, "/"), responses, len(active))
	if problem == "" && lastResort {
		problem = AllSlow
	}
	if g.problem == problem {
		return
	}
	g.problem = problem
	if g.options.OnTrouble != nil {
		g.options.OnTrouble(problem)
	}
}

// signal wakes the receiver of c without blocking.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
