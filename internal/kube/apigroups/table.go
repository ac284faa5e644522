package apigroups

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// maxLearned bounds what [Table.Learn] may add between two readings of the
// APIService list. A cluster has a handful of aggregated groups.
const maxLearned = 256

// Table is the set of groups and resources that one cluster serves. Reading is
// lock-free and allocates nothing; all methods may be called from any
// goroutine. Make one with [New].
type Table struct {
	mu   sync.Mutex // serialises writers
	view atomic.Pointer[view]

	running      atomic.Bool   // Run has been called
	first        chan struct{} // closed after the first refresh
	undiscovered atomic.Bool   // the cluster gives no aggregated discovery
	unlisted     atomic.Bool   // the APIService list may not be read
	listFailed   atomic.Bool   // the last refresh of that list has failed
	wanted       chan struct{} // has a value when someone asks for a refresh
	next         chan struct{} // guarded by mu; closed after the next refresh that begins
}

// view is one immutable state of a Table.
type view struct {
	groups     map[string]*group
	aggregated map[groupVersion]struct{}
	own        map[groupVersion]struct{} // of the kube-apiserver, as far as listed
	learned    int                       // how many of aggregated came from Learn
}

// group is an API group with the resources of all its versions. Names are kept
// as values too, so that a lookup returns the table's own string and never
// keeps a request's buffer alive.
type group struct {
	name        string
	resources   map[string]string
	clusterWide map[string]bool // of resources; empty until the cluster has been asked
}

type groupVersion struct{ group, version string }

// New returns a table that knows the groups and resources of a plain
// Kubernetes.
func New() *Table {
	t := &Table{wanted: make(chan struct{}, 1), next: make(chan struct{})}
	t.first = t.next
	t.view.Store(&view{groups: wellKnown(), aggregated: wellKnownAggregated()})
	return t
}

// Aggregated reports whether an aggregated API server, not the kube-apiserver
// itself, serves a group and version. An empty version asks for the group
// as a whole: any of its versions.
func (t *Table) Aggregated(apiGroup, version string) bool {
	if apiGroup == "" {
		return false // the core group is never aggregated
	}
	v := t.view.Load()
	if _, ok := v.aggregated[groupVersion{apiGroup, version}]; ok {
		return true
	}
	if version == "" {
		return false // the group entry exists whenever a version's does
	}
	// The group is known to be aggregated, but none of its versions is known.
	_, ok := v.aggregated[groupVersion{apiGroup, anyVersion}]
	return ok
}

// Own reports whether the kube-apiserver itself certainly serves a group
// and version. If the APIService list may not be read, that is known only for
// the groups that every Kubernetes has.
func (t *Table) Own(apiGroup, version string) bool {
	if t.Aggregated(apiGroup, version) {
		return false
	}
	if Builtin(apiGroup) {
		return true
	}
	_, ok := t.view.Load().own[groupVersion{apiGroup, version}]
	return ok
}

// Custom reports whether the kube-apiserver certainly serves a group and version from
// CustomResourceDefinitions.
func (t *Table) Custom(apiGroup, version string) bool {
	_, isBuiltin := builtin[apiGroup]
	return !isBuiltin && t.Own(apiGroup, version)
}

// Builtin reports whether a group is compiled into the kube-apiserver.
func Builtin(apiGroup string) bool {
	_, ok := builtin[apiGroup]
	return ok && !slices.Contains(builtinAggregated, apiGroup)
}

// Unknown reports whether a group and version may be newer than the last refresh, so that
// the next one would tell who serves it.
func (t *Table) Unknown(apiGroup, version string) bool {
	return !t.Own(apiGroup, version) && !t.Aggregated(apiGroup, version) && !t.unlisted.Load()
}

// anyVersion marks a group that is aggregated in every version. It cannot be a
// version's name.
const anyVersion = "*"

// Learn notes that apiGroup in version is aggregated. It is for clusters whose
// APIService list may not be read: there a 503 with the plain text "service
// unavailable" under /apis/<group> gives an aggregated group away. An empty
// version means all of them. Learning a known group is cheap; at most 256
// entries are learned, and a readable APIService list replaces them.
func (t *Table) Learn(apiGroup, version string) {
	if Builtin(apiGroup) {
		return // the 503 is a gateway's
	}
	if version == "" {
		version = anyVersion
	}
	if !validName(apiGroup) || (version != anyVersion && !validName(version)) || t.Aggregated(apiGroup, version) {
		return
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	old := t.view.Load()
	if _, known := old.aggregated[groupVersion{apiGroup, version}]; known || old.learned >= maxLearned {
		return
	}
	next := *old
	next.aggregated = make(map[groupVersion]struct{}, len(old.aggregated)+2)
	for gv := range old.aggregated {
		next.aggregated[gv] = struct{}{}
	}
	addAggregated(next.aggregated, groupVersion{strings.Clone(apiGroup), strings.Clone(version)})
	next.learned++
	t.view.Store(&next)
}

// addAggregated adds gv and the entry that serves its group as a whole.
func addAggregated(set map[groupVersion]struct{}, gv groupVersion) {
	set[gv] = struct{}{}
	set[groupVersion{gv.group, ""}] = struct{}{}
}

// Set replaces the groups and resources with those of d. A version whose
// aggregated server did not respond to the kube-apiserver (freshness Stale) comes
// without resources; its group keeps the ones known before.
func (t *Table) Set(d *Discovery) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := *t.view.Load()
	groups := make(map[string]*group, len(d.groups))
	for name, g := range d.groups {
		groups[name] = g
		old, ok := next.groups[name]
		if _, stale := d.stale[name]; !stale || !ok {
			continue
		}
		merged := &group{
			name: name, clusterWide: make(map[string]bool),
			resources: make(map[string]string, len(g.resources)+len(old.resources)),
		}
		for r := range old.resources {
			merged.resources[r] = r
		}
		for r := range g.resources {
			merged.resources[r] = r
		}
		maps.Copy(merged.clusterWide, old.clusterWide)
		maps.Copy(merged.clusterWide, g.clusterWide)
		groups[name] = merged
	}
	next.groups = groups
	t.view.Store(&next)
}

// SetAggregated replaces the set of aggregated groups, including learned ones.
func (t *Table) SetAggregated(s *APIServices) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := *t.view.Load()
	next.aggregated = s.aggregated
	next.own = s.own
	next.learned = 0
	t.view.Store(&next)
}

// validName reports whether s can be the name of a group, version or resource:
// a DNS subdomain. It keeps invalid names from a broken or hostile server out
// of the metrics.
func validName(s string) bool {
	if s == "" || len(s) > 253 {
		return false
	}
	for i := range len(s) {
		c := s[i]
		if (c < 'a' || c > 'z') && (c < '0' || c > '9') && c != '-' && c != '.' {
			return false
		}
	}
	return true
}
