package health

import (
	"context"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// runner starts and stops the goroutines of a group's workers, one for each target. Only the
// goroutine of [Group.Run] uses it.
type runner struct {
	group  *Group
	all    sync.WaitGroup
	active map[*worker]task
	// stopping holds the done channels of canceled goroutines that may still be running, by target ID.
	stopping map[string]chan struct{}
}

// task is a worker's goroutine.
type task struct {
	cancel context.CancelFunc
	done   chan struct{} // closed when the goroutine has ended
}

// reconcile stops the goroutines of workers that are no longer in the target set,
// and starts those of new ones.
func (r *runner) reconcile(ctx context.Context) {
	targets := r.group.targetSet.Load()
	for w, t := range r.active {
		if targets.byID[w.target.ID] != w {
			t.cancel()
			delete(r.active, w)
			r.stopping[w.target.ID] = t.done
		}
	}
	for id, done := range r.stopping {
		select {
		case <-done:
			delete(r.stopping, id)
		default:
		}
	}
	for _, w := range targets.list {
		if _, running := r.active[w]; !running {
			r.start(ctx, w)
		}
	}
}

var workerGuard = guard.At("health watcher")

// start runs a worker in a new goroutine. If a stopped worker had the same target ID, the new one
// first waits for it to end, so that the target's changes of state are reported in order.
func (r *runner) start(ctx context.Context, w *worker) {
	ctx, cancel := context.WithCancel(ctx)
	done := make(chan struct{})
	previous := r.stopping[w.target.ID]
	r.active[w] = task{cancel, done}
	workerGuard.GoLoopIn(ctx, &r.all, func() {
		if previous != nil {
			<-previous
		}
		w.run(ctx)
	}, func() {
		cancel()
		r.group.prober.Forget(w.target.ID)
	}, func() { close(done) })
}
