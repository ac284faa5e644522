package h2server

import (
	"sync"
)

// streams are the requests that net/http has received and whose responses have not ended on the wire.
// Counting handlers would not do: a response outlasts its handler, and net/http sends some responses by
// itself.
type streams struct {
	ended chan struct{} // has a value after a stream has ended

	mu   sync.Mutex
	open map[uint32]struct{} // guarded by mu
}

func (s *streams) begin(id uint32) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.open[id] = struct{}{}
}

func (s *streams) end(id uint32) {
	s.mu.Lock()
	delete(s.open, id)
	s.mu.Unlock()
	select {
	case s.ended <- struct{}{}:
	default:
	}
}

func (s *streams) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}
