package balancer

import (
	"cmp"
	"slices"
)

// Alternatives returns the IDs of the members that could serve a request in place of the member id: those
// that are Ready, of the same version, not paused for the client, and not in r.Tried. The policy's choice is
// first. Under the sticky policy it depends only on r.Key, so that a client uses one alternative at a time.
func (p *Pool[T]) Alternatives(id string, r Request) []string {
	s := p.current.Load()
	now := p.clock.now()
	ready := s.readyLike(id)
	if r.AnyVersion {
		ready = s.ready()
	}
	candidates := unpaused(nil, untried(nil, ready, &r), r.Claim, now)
	candidates = slices.DeleteFunc(candidates, func(e *entry[T]) bool { return e.id == id })
	if len(candidates) == 0 {
		return nil
	}
	first := chooseByHash(candidates, p.bindings.hash(r.Key))
	if p.config.Load().Policy != PolicySticky {
		first = p.lessLoaded(candidates, r.Kind.Stream(), now)
	}
	ids := []string{first.id}
	for _, e := range candidates {
		if e != first {
			ids = append(ids, e.id)
		}
	}
	return ids
}

// ready returns the Ready members of all versions.
func (s *snapshot[T]) ready() (entries []*entry[T]) {
	for _, g := range s.groups {
		if g.tier == tierReady {
			entries = append(entries, g.entries...)
		}
	}
	return entries
}

// readyLike returns the Ready members that have the version of the member id, or else of the pool.
func (s *snapshot[T]) readyLike(id string) []*entry[T] {
	version := s.version
	if e := find(s.entries, id); e != nil {
		version = cmp.Or(e.version, version)
	}
	for _, g := range s.groups {
		if g.tier == tierReady && g.version == version {
			return g.entries
		}
	}
	return nil
}
