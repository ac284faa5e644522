package connlimit

import (
	"context"
	"sync"
)

// Streams tracks an HTTP/2 connection. The connection is busy while it has any request. Each request counts
// towards the limit, because each may need a connection to an API server. The limiter cannot find header
// blocks in the connection's bytes, so the server reports them.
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
	m.headersEnded() // stop counting the bytes of the TLS handshake
	return s
}

// HeadGrows counts bytes of an incomplete header block. If there are too many large header blocks, the
// connection may be closed even though it has requests.
func (s *Streams) HeadGrows(n int) { s.m.headersGrow(n) }

// HeadEnded says that the header block is complete.
func (s *Streams) HeadEnded() { s.m.headersEnded() }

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
	s.requests--
	if s.requests > 0 {
		s.m.limiter.extraStreams.Add(-1)
	} else {
		s.m.end(false)
	}
}
