package balancer

import (
	"cmp"
	"fmt"
	"slices"
)

// Version is the minor release of Kubernetes whose API a member serves. Members of different
// versions have different resources and fields, so a pool uses one version at a time: see
// [Pool.Version]. The zero value means an unknown version, which is compatible with every version.
type Version struct{ Major, Minor uint }

// String returns a form such as 1.34, or "" for an unknown version.
func (v Version) String() string {
	if v == (Version{}) {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major, v.Minor)
}

// compare orders two versions. An unknown one is equal to all.
func (v Version) compare(w Version) int {
	if v == (Version{}) || w == (Version{}) {
		return 0
	}
	return cmp.Or(cmp.Compare(v.Major, w.Major), cmp.Compare(v.Minor, w.Minor))
}

// Version returns the newest version that clients may have seen, which is the version that the pool
// prefers. If no member of that version is usable, the next newer version takes over. A member of
// an older version lacks resources and drops fields, so it is only a last resort until a member of
// the pool's version is back.
func (p *Pool[T]) Version() Version { return p.current.Load().version }

// SetVersion records a member's version. The first known version becomes the pool's. If the last
// member that had reached the pool's version is rolled back to an older version, the pool follows.
func (p *Pool[T]) SetVersion(id string, v Version) {
	p.updateEntry(id, func(e *entry[T], all []*entry[T]) {
		rolledBack := v.compare(e.version) < 0
		e.version = v
		newest := v
		for _, other := range all {
			if other.member != e.member && other.version.compare(newest) > 0 {
				newest = other.version
			}
		}
		poolRolledBack := rolledBack && newest.compare(p.version) < 0
		if p.version == (Version{}) || poolRolledBack {
			p.version = newest
		}
	})
}

// RaiseVersion raises the pool's version to v, because clients may have seen it. It never lowers it.
func (p *Pool[T]) RaiseVersion(v Version) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.version == (Version{}) || v.compare(p.version) > 0 {
		p.version = v
		p.publish(p.current.Load().entries)
	}
}

// OnlyOlderBeside reports whether failing over from the given member would choose an older version.
func (p *Pool[T]) OnlyOlderBeside(id string) bool {
	s := p.current.Load()
	e := find(s.entries, id)
	for _, g := range s.groups {
		if e != nil && (len(g.entries) > 1 || g.entries[0] != e) {
			return g.version.compare(e.version) < 0 && g.older
		}
	}
	return false
}

// preference ranks an entry for a request.
type preference struct {
	// lastResort is set for older, draining and Degraded members while versions differ. It takes
	// precedence over tier, so a member of the pool's version ranks above an older one even if it is
	// Suspect or its breaker is open.
	lastResort bool
	tier       int
	version    Version
	older      bool // version is older than the pool's version
}

// compare returns a negative number if r ranks above other. Within a tier, the order is the pool's
// version, then newer versions, then older ones, each with the closest first.
func (r preference) compare(other preference) int {
	if r.lastResort != other.lastResort {
		if r.lastResort {
			return 1
		}
		return -1
	}
	byVersion := r.version.compare(other.version)
	if r.older || other.older {
		byVersion = -byVersion
	}
	return cmp.Or(cmp.Compare(r.tier, other.tier), byVersion)
}

// group has the entries with the same preference.
type group[T any] struct {
	preference
	entries []*entry[T]
}

// groupsOf sorts the entries that can be used into groups, the best first.
func groupsOf[T any](entries []*entry[T], poolVersion Version) (groups []group[T]) {
	mixed := slices.ContainsFunc(entries, func(e *entry[T]) bool {
		return e.class < Down && e.version.compare(poolVersion) < 0
	})
	for _, e := range entries {
		tier, ok := e.tier()
		if !ok {
			continue
		}
		r := preference{tier: tier, version: cmp.Or(e.version, poolVersion), older: e.version.compare(poolVersion) < 0}
		r.lastResort = mixed && (r.older || e.draining || e.class == Degraded)
		i := slices.IndexFunc(groups, func(g group[T]) bool { return g.preference == r })
		if i < 0 {
			i = len(groups)
			groups = append(groups, group[T]{preference: r})
		}
		groups[i].entries = append(groups[i].entries, e)
	}
	slices.SortFunc(groups, func(a, b group[T]) int { return a.compare(b.preference) })
	return groups
}
