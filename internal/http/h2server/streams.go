package h2server

import (
	"sync"
)

// streams are the requests that net/http has got and whose answers have not ended on the
// wire. The handlers cannot say that: an answer outlasts its handler, and net/http gives
// some by itself.
type streams struct {
	fewer chan struct{} // has a value after one has ended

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
	case s.fewer <- struct{}{}:
	default:
	}
}

func (s *streams) count() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.open)
}
