package balancer

import (
	"slices"
	"time"
)

// preferred returns the preferred candidates, or all if there are none.
func preferred[T any](c []*entry[T]) (matches []*entry[T]) {
	for _, e := range c {
		if e.preferred {
			matches = append(matches, e)
		}
	}
	if matches == nil {
		return c
	}
	return matches
}

// ReturnToPreferred drops the sticky bindings to members that are not preferred. It does nothing if no
// member is preferred, or while [Pool.Avoid] applies to all preferred ones.
func (p *Pool[T]) ReturnToPreferred() {
	all := p.current.Load().entries
	now := p.clock.now()
	if !slices.ContainsFunc(all, func(e *entry[T]) bool { return e.preferred && !e.delaysFailBack(now) }) {
		return
	}
	for _, e := range all {
		if !e.preferred {
			// A new tag invalidates all bindings to the member.
			p.updateEntry(e.id, func(e *entry[T], _ []*entry[T]) { e.tag = max(e.tag+1, 1) })
		}
	}
}

// withoutDelayedFailBack returns the candidates for an identity that needs a member. A proxy's only client would
// otherwise return to an avoided member when its binding expires. A new client or a failover may use any candidate.
func (p *Pool[T]) withoutDelayedFailBack(c []*entry[T], r *Request, identity uint64, now time.Duration) []*entry[T] {
	delayed := func(e *entry[T]) bool { return e.delaysFailBack(now) && e.lastPlaced.Load() == identity }
	if len(r.Tried) > 0 || !slices.ContainsFunc(c, delayed) || p.isBound(identity, now) {
		return c
	}
	if others := slices.DeleteFunc(slices.Clone(c), delayed); len(others) > 0 {
		return others
	}
	return c
}

// isBound reports whether an identity is bound to any member.
func (p *Pool[T]) isBound(identity uint64, now time.Duration) bool {
	p.bindings.lock(now)
	defer p.bindings.mu.Unlock()
	return findByTag(p.current.Load().entries, p.bindings.get(identity).member) != nil
}
