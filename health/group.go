package health

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/resting"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Options are a group's callbacks; each may be nil. None is called under a lock.
type Options struct {
	// OnTransition gets each change of state, in order per target, from the
	// target's goroutine: while it runs, that target is not probed.
	OnTransition func(Transition)
	// OnProbe gets each finished probe of the configured path, likewise.
	OnProbe func(id string, r Result)
	// OnSilence gets a target that does not answer in time while another one does:
	// reads and watches that wait there are better off elsewhere. It is called again and
	// again while that lasts, from the goroutine of Run.
	OnSilence func(id string)
	// OnReplaced gets a DOWN target whose open connections are of no more use, as soon as
	// another target answers in its place. It is called once each time the target is DOWN,
	// from the goroutine of Run.
	OnReplaced func(id string)
	// Waiting returns the targets that are worth a probe, because a request has been waiting for
	// longer than the given time. It is called ten times a second, from the goroutine of Run.
	Waiting func(longer time.Duration) (ids []string)
	// OnTrouble gets problems of the whole cluster rather than of one API
	// server, such as "all API servers fail readyz check [etcd]" or [AllSlow],
	// whenever they change, from the goroutine of Run; "" when the cluster has
	// recovered.
	OnTrouble func(trouble string)
	// Unused reports whether no client uses a target. In a group of more than three, such targets
	// are probed less often, so that more addresses do not mean more probes.
	Unused func(id string) bool
	// Random returns numbers in [0,1), which spread the probes. Default: [rand.Float64].
	Random func() float64
	// Pulse monitors that each target is probed, and that Run makes progress.
	Pulse stall.Subject
	// Rest holds back all probes while it is closed.
	Rest *resting.Gate
}

// Group watches the upstreams of one cluster. All methods are safe for
// concurrent use.
type Group struct {
	config  atomic.Pointer[Config]
	prober  Prober
	options Options
	jitter  func() float64 // in [0,1)

	pacer     pacer
	running   atomic.Bool
	mu        sync.Mutex // serialises Set
	targetSet atomic.Pointer[targetSet]
	changed   chan struct{} // cap 1: the set of targets is new
	sampled   chan struct{} // cap 1: a target has reported news
	trouble   string        // the last value given to OnTrouble; used only by Run
}

// targetSet is the immutable set of targets, in the order of Set.
type targetSet struct {
	byID map[string]*watcher
	list []*watcher
}

// NewGroup returns a group without targets. Nothing is probed before Run.
func NewGroup(cfg Config, p Prober, opts Options) *Group {
	if opts.Random == nil {
		opts.Random = rand.Float64
	}
	g := &Group{
		prober:  p,
		options: opts,
		jitter:  opts.Random,
		changed: make(chan struct{}, 1),
		sampled: make(chan struct{}, 1),
	}
	g.config.Store(new(cfg.withDefaults()))
	g.targetSet.Store(&targetSet{})
	return g
}

// Configure changes how targets are probed. Each keeps its state and what it has
// shown; it is probed at once, and that probe is the first to follow the new
// configuration.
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

	r := newRunner(g)
	defer r.all.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	beat := g.options.Pulse.Beat("")
	defer beat.End()
	j := judge{group: g, replaced: map[*watcher]time.Time{}, prompted: map[string]time.Time{}}
	var tick <-chan time.Time
	if g.options.Waiting != nil {
		tick = time.Tick(waitingTick)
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
			g.assess()
		case <-g.sampled:
			beat.Within(0)
			j.decide(time.Now())
			g.assess()
		case now := <-tick:
			beat.Within(0)
			j.probeWaiting(now)
			beat.Rest()
			g.options.Rest.Wait(ctx)
		}
	}
}

// Set replaces the targets. A target whose ID and URL stay the same keeps its
// state; of two with the same ID, the first counts.
func (g *Group) Set(targets []Target) {
	g.mu.Lock()
	defer g.mu.Unlock()
	old := g.targetSet.Load()
	next := &targetSet{byID: make(map[string]*watcher, len(targets))}
	now := time.Now()
	for _, t := range targets {
		if next.byID[t.ID] != nil {
			continue
		}
		w := old.byID[t.ID]
		if w == nil || address(w.target.URL) != address(t.URL) {
			w = newWatcher(g, t, now)
		}
		next.byID[t.ID] = w
		next.list = append(next.list, w)
	}
	g.targetSet.Store(next)
	signal(g.changed)
}

// ProbeNow probes one target now, or all of them for "". It never blocks; calls
// within a tenth of a second of a probe's start share the next one.
func (g *Group) ProbeNow(id string) {
	r := g.targetSet.Load()
	if id == "" {
		for _, w := range r.list {
			w.probeNow()
		}
		return
	}
	if w := r.byID[id]; w != nil {
		w.probeNow()
	}
}

// State returns the state of a target; Down for one that is not in the group.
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

// view collects the state and answers of the other targets.
func (g *Group) view(self *watcher) view {
	var v view
	for _, w := range g.targetSet.Load().list {
		if w == self {
			continue
		}
		p := w.reported.Load()
		v.usable = v.usable || p.status.State.usable() && !p.slow
		if p.answer.kind != Unprobed {
			v.peers = append(v.peers, p.answer)
		}
	}
	return v
}

// wakeOthers probes all targets except self, so that their answers are as
// recent as its own.
func (g *Group) wakeOthers(self *watcher) {
	for _, w := range g.targetSet.Load().list {
		if w != self {
			w.probeNow()
		}
	}
}

// assess determines the problem that all targets share, if any.
func (g *Group) assess() {
	r := g.targetSet.Load()
	answers := make([]answer, 0, len(r.list))
	slow := false
	for _, w := range r.list {
		p := w.published.Load()
		slow = slow || p.slow
		if p.answer.kind != Unprobed {
			answers = append(answers, p.answer)
		}
	}
	now := commonProblem(strings.TrimPrefix(g.config.Load().Path, "/"), answers, len(r.list))
	if now == "" && slow {
		now = AllSlow
	}
	if g.trouble == now {
		return
	}
	g.trouble = now
	if g.options.OnTrouble != nil {
		g.options.OnTrouble(now)
	}
}

func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
