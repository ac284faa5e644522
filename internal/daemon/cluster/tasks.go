package cluster

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// tasks is a cluster's background work.
type tasks struct {
	all sync.WaitGroup

	mu     sync.Mutex
	ctx    context.Context // nil before start; guarded by mu
	cancel context.CancelFunc
}

// start returns the context of the tasks.
func (t *tasks) start(ctx context.Context) context.Context {
	t.mu.Lock() // an operator's or a peer's drain may come before the start
	defer t.mu.Unlock()
	t.ctx, t.cancel = context.WithCancel(ctx)
	return t.ctx
}

// stop ends the tasks, and waits for them.
func (t *tasks) stop() {
	t.mu.Lock()
	cancel := t.cancel
	t.ctx = nil
	t.mu.Unlock()
	if cancel != nil {
		cancel()
	}
	t.all.Wait()
}

var endingStreams = guard.At("cut of streams")

// run runs f in the background, unless the cluster is not running. After a panic, f runs again.
// Otherwise clients would wait for ever for a server that is gone. The result ends f's context.
func (t *tasks) run(f func(context.Context)) context.CancelFunc {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.ctx == nil {
		return func() {}
	}
	ctx, cancel := context.WithCancel(t.ctx)
	endingStreams.Loop(ctx, &t.all, func() { f(ctx) }, cancel)
	return cancel
}

// onStop calls f when the cluster stops, or when the result is called.
func (t *tasks) onStop(f func()) context.CancelFunc {
	return t.run(func(ctx context.Context) { <-ctx.Done(); f() })
}

// signal wakes a task. Signals that arrive while the task is busy count as one.
type signal chan struct{}

func newSignal() signal { return make(signal, 1) }

func (s signal) send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// published is a value that one task replaces and others read. The value itself never changes.
type published[T any] struct{ p atomic.Pointer[T] }

func (p *published[T]) store(v T) { p.p.Store(&v) }

func (p *published[T]) load() (v T) {
	if stored := p.p.Load(); stored != nil {
		return *stored
	}
	return v
}
