// Package idle stops periodic work while no client uses a proxy, so that the process does not keep
// a laptop's processor awake.
package idle

import (
	"context"
	"sync"
	"sync/atomic"
)

// Gate is open while clients use a proxy, and closed while the proxy is in idle mode. The zero value is open.
// A nil Gate stays open, and supports all methods except [Gate.Rest].
type Gate struct {
	// Watched keeps the gate open in idle mode too, because somebody monitors the proxy. It is set before the
	// first use.
	Watched bool

	resting atomic.Bool

	mu      sync.Mutex
	woken   chan struct{}         // nil while the gate is open; guarded by mu
	running map[*stopper]struct{} // the loops that Run is currently running; guarded by mu
}

type stopper struct{ stop context.CancelFunc }

// Rest enters or leaves idle mode.
func (g *Gate) Rest(on bool) {
	for s := range g.set(on) {
		s.stop()
	}
}

// set records the mode, and returns the loops that have to stop.
func (g *Gate) set(resting bool) (running map[*stopper]struct{}) {
	g.mu.Lock()
	defer g.mu.Unlock()
	wasResting := g.resting.Swap(resting)
	if wasResting == resting || g.Watched {
		return nil
	}
	if resting {
		running = g.running
		g.running = nil
		g.woken = make(chan struct{})
	} else {
		close(g.woken)
		g.woken = nil
	}
	return running
}

// Resting reports whether the proxy is in idle mode, watched or not. It takes no lock.
func (g *Gate) Resting() bool { return g != nil && g.resting.Load() }

// Closed reports whether periodic work has to wait. It takes no lock.
func (g *Gate) Closed() bool { return g.Resting() && !g.Watched }

// Opened returns a channel that is closed as soon as the gate is open.
func (g *Gate) Opened() <-chan struct{} {
	if g.Closed() {
		g.mu.Lock()
		defer g.mu.Unlock()
		if g.woken != nil {
			return g.woken
		}
	}
	open := make(chan struct{})
	close(open)
	return open
}

// Wait waits until the gate is open. It returns false if ctx has ended.
func (g *Gate) Wait(ctx context.Context) bool {
	if g.Closed() {
		select {
		case <-g.Opened():
		case <-ctx.Done():
		}
	}
	return ctx.Err() == nil
}

// Run runs a loop while the gate is open: idle mode cancels the loop's context, and the loop is started again
// afterwards. Run returns when the loop returns for another reason, or ctx ends.
func (g *Gate) Run(ctx context.Context, loop func(context.Context)) {
	if g == nil {
		loop(ctx)
		return
	}
	for g.once(ctx, loop) && g.Wait(ctx) {
	}
}

// once runs the loop unless the gate is closed, and reports whether idle mode prevented or interrupted the
// run.
func (g *Gate) once(ctx context.Context, loop func(context.Context)) (rested bool) {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	s := &stopper{stop}
	if !g.enter(s) {
		return true
	}
	defer func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		_, running := g.running[s]
		delete(g.running, s)
		rested = !running
	}()
	loop(ctx)
	return false
}

func (g *Gate) enter(s *stopper) (open bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.woken != nil {
		return false
	}
	if g.running == nil {
		g.running = map[*stopper]struct{}{}
	}
	g.running[s] = struct{}{}
	return true
}
