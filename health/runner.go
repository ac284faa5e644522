package health

import (
	"context"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// runner starts and stops the goroutines of a group's watchers, one for each target. Only the
// goroutine of [Group.Run] uses it.
type runner struct {
	group  *Group
	all    sync.WaitGroup
	active map[*watcher]task
	// ending has the done channels of the goroutines that were told to stop and may still run, by
	// their target's ID.
	ending map[string]chan struct{}
}

// task is a watcher's goroutine.
type task struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended
}

func newRunner(g *Group) *runner {
	return &runner{group: g, active: map[*watcher]task{}, ending: map[string]chan struct{}{}}
}

// reconcile stops the goroutines of watchers that are no longer in the target set,
// and starts those of new ones.
func (r *runner) reconcile(ctx context.Context) {
	now := r.group.targetSet.Load()
	for w, t := range r.active {
		if now.byID[w.target.ID] != w {
			t.cancel()
			delete(r.active, w)
			r.ending[w.target.ID] = t.done
		}
	}
	for id, done := range r.ending {
		select {
		case <-done:
			delete(r.ending, id)
		default:
		}
	}
	for _, w := range now.list {
		if _, runs := r.active[w]; !runs {
			r.start(ctx, w)
		}
	}
}

var watching = guard.At("health watcher")

// start runs a watcher in a new goroutine. If a stopped watcher had the same target ID, the new one
// first waits for it to end, so that the target's changes of state are reported in order.
func (r *runner) start(ctx context.Context, w *watcher) {
	ctx, cancel := context.WithCancel(ctx)
	done, previous := make(chan struct{}), r.ending[w.target.ID]
	r.active[w] = task{cancel, done}
	watching.Loop(ctx, &r.all, func() {
		if previous != nil {
			<-previous
		}
		w.run(ctx)
	}, func() {
		cancel()
		r.group.prober.Forget(w.target.ID)
	}, func() { close(done) })
}
