package frontend

import (
	"context"
	"sync"
	"time"
)

// Close closes the sockets. Requests in progress go on.
func (l *Listener) Close() {
	for _, socket := range l.sockets {
		socket.Close()
	}
}

// Drain makes new watches and followed logs end at once, and closes each passthrough connection when it is
// next idle.
func (l *Listener) Drain() {
	l.service.Load().Drain()
	l.passed.Drain(true)
}

// Shutdown waits for all requests of a closed listener to finish. It fails only if ctx ends first. Tunnels
// no longer belong to the listener, and stay open.
func (l *Listener) Shutdown(ctx context.Context) error {
	l.accepting.Wait()
	l.http2.Drain()
	return l.server.Shutdown(ctx)
}

// CloseConnections closes the connections that remain after [Listener.Shutdown].
func (l *Listener) CloseConnections() { l.server.Close() }

// Retire closes the sockets, and gives requests the grace time to finish. It returns at
// once.
func (l *Listener) Retire(ctx context.Context, work *sync.WaitGroup, grace time.Duration) {
	l.Close()
	l.passed.Drain(false)
	retiredListenerGuard.GoLoopIn(ctx, work, func() {
		ctx, cancel := context.WithTimeout(ctx, grace)
		defer cancel()
		_ = l.Shutdown(ctx) // fails only when the grace time is over
		l.CloseConnections()
		<-ctx.Done() // until then tunnels may go on
		l.service.Load().Remove()
		l.passed.Close()
	})
}
