package gossip

import (
	"context"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

var notifyGuard = guard.At("gossip notices")

// hookTimeout is how long a hook may run before it counts as stalled. A hook may write a file.
const hookTimeout = 10 * time.Second

// hooks queues the callbacks of [Options], and runs them on one goroutine. At most one call is
// queued for each subject, and that call reads the current state when it runs. So the queue is
// never longer than the number of subjects, and no change is missed.
type hooks struct {
	known   *meshState
	options Options
	due     chan struct{} // cap 1

	mu      sync.Mutex
	order   []any          // guarded by mu: subjects
	waiting map[any]func() // guarded by mu: calls, by subject
	moved   Moves          // guarded by mu: the argument for the next call of OnMoves
}

func newHooks(known *meshState, o Options) *hooks {
	return &hooks{known: known, options: o, due: make(chan struct{}, 1), waiting: map[any]func(){}, moved: Moves{}}
}

// add queues call, unless a call about the same subject is already queued.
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
			beat.Within(hookTimeout)
			notifyGuard.Do(call)
		}
	}
}

// observation queues a call of OnObservation for a peer's observation that has changed.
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

// decision queues a call of OnDecision for a peer's decision about target.
func (h *hooks) decision(target replica.Target) {
	h.add(target, func() {
		h.known.mu.Lock()
		d := h.known.replica.Decision(target)
		h.known.mu.Unlock()
		if i, err := decisionOf(d); d != nil && err == nil {
			h.options.OnDecision(i)
		}
	})
}

// peer queues a call of OnPeer for a peer that has changed.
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

// join queues the call of OnJoin, after the first exchange of all facts with a peer.
func (h *hooks) join() {
	type subject struct{}
	h.add(subject{}, func() { h.options.OnJoin() })
}
