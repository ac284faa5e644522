package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// tasks runs a cluster's background goroutines.
type tasks struct {
	all sync.WaitGroup

	mu     sync.Mutex
	ctx    context.Context // nil before start; guarded by mu
	cancel context.CancelFunc
}

// start allows tasks to run, and returns their context, which stop cancels.
func (t *tasks) start(ctx context.Context) context.Context {
	t.mu.Lock() // an operator's or a peer's drain may come before the start
	defer t.mu.Unlock()
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t.ctx
}

// stop ends the tasks, and waits for them.
func (t *tasks) stop() {
	t.mu.Lock()
	if t.ctx != nil {
		t.cancel()
	}
	t.ctx = nil
	t.mu.Unlock()
	t.all.Wait()
}

// taskGuard recovers from panics in every task that [tasks.run] starts.
var taskGuard = guard.At("cut of streams")

// run calls f in the background if the cluster is running, and returns a func that cancels f's context. f
// is restarted after a panic, because clients could otherwise wait forever for a server that is gone.
func (t *tasks) run(f func(context.Context)) context.CancelFunc {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(t.ctx)
	taskGuard.GoLoopIn(ctx, &t.all, func() { f(ctx) }, cancel)
	return cancel
}

// onStop calls f when the cluster stops, or when the returned func is called.
func (t *tasks) onStop(f func()) context.CancelFunc {
	return t.run(func(ctx context.Context) { <-ctx.Done(); f() })
}

// broadcast wakes any number of goroutines. The zero value is ready to use.
type broadcast struct{ waiting atomic.Pointer[chan struct{}] }

// next returns a channel that the next send closes.
func (b *broadcast) next() <-chan struct{} {
	for {
		if ch := b.waiting.Load(); ch != nil {
			return *ch
		}
		b.waiting.CompareAndSwap(nil, new(make(chan struct{})))
	}
}

func (b *broadcast) send() {
	if ch := b.waiting.Swap(nil); ch != nil {
		close(*ch)
	}
}
