package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

var notifying = guard.At("gossip notices")

// hookTime is how long a hook may take: one may write a file.
const hookTime = 10 * time.Second

// hooks calls those of [Options]. A call that is due waits for the loop, once for
// each subject, and reads what it reports when it begins. So there are never more
// calls waiting than facts, and no change is missed.
type hooks struct {
	known   *meshState
	options Options
	due     chan struct{} // cap 1

	mu      sync.Mutex
	order   []any          // guarded by mu: subjects
	waiting map[any]func() // guarded by mu: calls, by subject
	moved   Moves          // guarded by mu: what the next call of OnMoves gets
}

func newHooks(known *meshState, o Options) *hooks {
	return &hooks{known: known, options: o, due: make(chan struct{}, 1), waiting: map[any]func(){}, moved: Moves{}}
}

// add has call called soon, unless one about the subject is waiting already.
func (h *hooks) add(subject any, call func()) {
	h.mu.Lock()
	if h.waiting[subject] == nil {
		h.waiting[subject] = call
		h.order = append(h.order, subject)
	}
	h.mu.Unlock()
	select {
	case h.due <- struct{}{}:
	default:
	}
}

func (h *hooks) take() []func() {
	h.mu.Lock()
	defer h.mu.Unlock()
	calls := make([]func(), len(h.order))
	for i, subject := range h.order {
		calls[i] = h.waiting[subject]
	}
	h.order = nil
	clear(h.waiting)
	return calls
}

// run calls the hooks until ctx ends.
func (h *hooks) run(ctx context.Context, beat *stall.Beat) {
	defer beat.End()
	for {
		beat.Rest()
		select {
		case <-ctx.Done():
			return
		case <-h.due:
		}
		for _, call := range h.take() {
			if ctx.Err() != nil {
				return
			}
			beat.Within(hookTime)
			notifying.Do(call)
		}
	}
}

// observation is due when a peer's observation of an upstream has changed.
func (h *hooks) observation(node string, s replica.Subject) {
	type subject struct {
		node string
		replica.Subject
	}
	h.add(subject{node, s}, func() {
		h.known.mu.Lock()
		o, ok := observationOf(node, h.known.replica.Fact(node, s))
		h.known.mu.Unlock()
		if ok {
			h.options.OnObservation(o)
		}
	})
}

// intent is due when a decision about target came from a peer.
func (h *hooks) intent(target replica.Target) {
	h.add(target, func() {
		h.known.mu.Lock()
		d := h.known.replica.Decision(target)
		h.known.mu.Unlock()
		if i, err := intentOf(d); d != nil && err == nil {
			h.options.OnIntent(i)
		}
	})
}

// peer is due when a peer has changed.
func (h *hooks) peer(name string) {
	type subject string
	h.add(subject(name), func() {
		h.known.mu.Lock()
		p, ok := h.known.peer(name, time.Now())
		h.known.mu.Unlock()
		if ok {
			h.options.OnPeer(p)
		}
	})
}

// join is due when all facts were exchanged with a first peer.
func (h *hooks) join() {
	type subject struct{}
	h.add(subject{}, func() { h.options.OnJoin() })
}
