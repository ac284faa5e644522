package balancer

import (
	"maps"
	"time"
)

// maxPause limits a pause, because Retry-After may come from a proxy in front of the API server. An
// API server itself asks for at most 32 s.
const maxPause = time.Minute

// Pause records a Retry-After response from a member. For d, capped at one minute, the member gets no
// hedges and no requests with [Request.Own]. Client requests are not affected.
func (p *Pool[T]) Pause(id string, d time.Duration) {
	e := find(p.current.Load().entries, id)
	if e == nil {
		return
	}
	e.pauseMu.Lock()
	defer e.pauseMu.Unlock()
	e.pausedUntil = max(e.pausedUntil, p.clock.now()+min(d, maxPause))
}

// PauseFor is like [Pool.Pause], but affects only the requests of one client: those whose
// [Request.Claim] is c. All requests without a claim count as one client.
func (p *Pool[T]) PauseFor(id string, c *Claim, d time.Duration) {
	e := find(p.current.Load().entries, id)
	if e == nil {
		return
	}
	now := p.clock.now()
	e.pauseMu.Lock()
	defer e.pauseMu.Unlock()
	if e.clientPauses == nil {
		e.clientPauses = map[*Claim]time.Duration{}
	}
	if _, known := e.clientPauses[c]; !known {
		maps.DeleteFunc(e.clientPauses, func(_ *Claim, until time.Duration) bool { return until <= now })
	}
	e.clientPauses[c] = max(e.clientPauses[c], now+min(d, maxPause))
}

// PausedFor reports whether a member is currently paused, for all clients or for this one.
func (p *Pool[T]) PausedFor(id string, c *Claim) bool {
	e := find(p.current.Load().entries, id)
	return e != nil && e.pausedFor(c, p.clock.now())
}

// AllPausedFor reports whether all of the best-ranked members are paused for a client. It returns
// false if no member is eligible.
func (p *Pool[T]) AllPausedFor(c *Claim) bool {
	best := p.current.Load().best(nil, &Request{})
	return len(best) > 0 && len(unpaused(nil, best, c, p.clock.now())) == 0
}

func (m *member) pausedFor(c *Claim, now time.Duration) bool {
	m.pauseMu.Lock()
	defer m.pauseMu.Unlock()
	return now < m.pausedUntil || now < m.clientPauses[c]
}

// unpaused appends to buf the entries that are not paused for c. buf may be entries[:0].
func unpaused[T any](buf, entries []*entry[T], c *Claim, now time.Duration) []*entry[T] {
	for _, e := range entries {
		if !e.pausedFor(c, now) {
			buf = append(buf, e)
		}
	}
	return buf
}
