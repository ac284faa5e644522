package balancer

import "time"

// maxPause limits a pause, because Retry-After may come from a proxy in front of the API server. An
// API server itself asks for at most 32 s.
const maxPause = time.Minute

// Pause notes that a member has answered with Retry-After. For that time, but at most for a
// minute, the member is chosen for no hedge and for no request with [Request.Own]. Clients'
// requests are not affected.
func (p *Pool[T]) Pause(id string, d time.Duration) {
	e := find(p.current.Load().entries, id)
	if e == nil {
		return
	}
	until := int64(p.clock.now() + min(d, maxPause))
	for {
		if was := e.pausedUntil.Load(); was >= until || e.pausedUntil.CompareAndSwap(was, until) {
			return
		}
	}
}

// Paused reports whether a member is currently paused.
func (p *Pool[T]) Paused(id string) bool {
	e := find(p.current.Load().entries, id)
	return e != nil && e.paused(p.clock.now())
}

// AllPaused reports whether there are members to choose from, and all of the best are paused.
func (p *Pool[T]) AllPaused() bool {
	best := p.current.Load().best(nil, &Request{})
	return len(best) > 0 && len(unpaused(nil, best, p.clock.now())) == 0
}

func (m *member) paused(now time.Duration) bool { return int64(now) < m.pausedUntil.Load() }

// unpaused appends to buf the entries that are not paused. buf may be the start of entries.
func unpaused[T any](buf, entries []*entry[T], now time.Duration) []*entry[T] {
	for _, e := range entries {
		if !e.paused(now) {
			buf = append(buf, e)
		}
	}
	return buf
}
