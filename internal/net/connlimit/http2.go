package connlimit

import (
	"context"
	"sync"
)

// Streams is a connection that carries several requests at a time. It is busy while it has
// any, and each of them counts towards the limit, as each may need a connection to an API
// server. Its bytes do not show where a head begins and ends, so its server reports that.
type Streams struct {
	m *tracked

	mu       sync.Mutex // taken before the limiter's
	requests int        // guarded by mu
}

// Multiplex says that the connection for which [Limiter.Enter] returned ctx carries streams.
// Call it before the first request. It returns nil if the connection was not admitted.
func Multiplex(ctx context.Context) *Streams {
	m, ok := ctx.Value(trackedKey{}).(*tracked)
	if !ok || m.peerConns == nil {
		return nil
	}
	s := &Streams{m: m}
	m.streams.Store(s)
	m.headEnded() // the handshake
	return s
}

// HeadGrows counts bytes of an incomplete head. If there are too many large ones, the
// connection may be closed even though it has requests.
func (s *Streams) HeadGrows(n int) { s.m.headGrows(n) }

// HeadEnded says that the head is complete.
func (s *Streams) HeadEnded() { s.m.headEnded() }

// begin is [tracked.begin] for one of the requests.
func (s *Streams) begin() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests > 0 {
		s.m.limiter.extraStreams.Add(1)
	} else if !s.m.markBusy() {
		return false
	}
	s.requests++
	return true
}

func (s *Streams) end() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.requests--; s.requests > 0 {
		s.m.limiter.extraStreams.Add(-1)
	} else {
		s.m.end(false)
	}
}
