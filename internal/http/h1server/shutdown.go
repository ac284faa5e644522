package h1server

import (
	"context"
	"time"
)

// How long a shutdown waits for a connection without a request. Clients expect that an
// idle connection is closed, but do not try again if a new connection is closed.
const (
	shutdownHandshakeWait = 5 * time.Second // as net/http's for a new connection
	shutdownHeaderWait    = time.Second     // from the end of the handshake
)

// Shutdown closes idle connections, and the others after their responses. It returns when none is left, or
// with the error of ctx. Close the listeners first. Hijacked connections no longer belong to the server.
func (s *Server) Shutdown(ctx context.Context) error {
	s.draining.Store(true)
	began := time.Now()
	secured := make(map[*serverConn]time.Duration) // when each was last seen in its handshake
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		left := s.connections()
		if len(left) == 0 {
			s.Close()
			return nil
		}
		now := time.Since(began)
		for _, c := range left {
			state := c.state.Load()
			over := false
			switch state {
			case idle:
				// Closing before the connection's goroutine has read would cut the last response: see linger.
				over = !c.socketReadable()
			case handshaking:
				secured[c] = now
				over = now > shutdownHandshakeWait
			case readingHeaders:
				over = now > secured[c]+shutdownHeaderWait
			}
			if over && c.state.CompareAndSwap(state, closedByShutdown) {
				c.abort()
			}
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// Close closes all connections at once, and those that are accepted later. It does
// not wait for handlers.
func (s *Server) Close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	for _, c := range s.connections() {
		c.abort()
	}
	s.hangups.Close()
}
