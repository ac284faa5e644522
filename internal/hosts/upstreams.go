package hosts

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"
)

// revokedFor is how long a revocation stays in effect after the host that reported it stops responding. A
// running host repeats it at every probe, at least every 10 s.
const revokedFor = 30 * time.Second

// Upstreams tracks which of a cluster's upstreams are kuberelay hosts, and whether any has reported the
// cluster's credential as revoked. Reading takes no lock. The zero value is ready, and a nil *Upstreams has
// no hosts.
type Upstreams struct {
	mu      sync.Mutex // serialises writers
	current atomic.Pointer[upstreams]
}

// upstreams is immutable. Its keys are upstreams' IDs.
type upstreams struct {
	hosts   map[string]bool
	revoked map[string]time.Time // when the upstream last reported the revocation
}

func (u *Upstreams) load() upstreams {
	if u != nil {
		if current := u.current.Load(); current != nil {
			return *current
		}
	}
	return upstreams{}
}

// Is reports whether an upstream responds to probes with a [Report].
func (u *Upstreams) Is(id string) bool { return u.load().hosts[id] }

// Any reports whether any upstream is a host.
func (u *Upstreams) Any() bool { return len(u.load().hosts) > 0 }

// Revoker returns an upstream that refuses the credential as revoked; "" if there is none.
func (u *Upstreams) Revoker() string {
	for id, at := range u.load().revoked {
		if time.Since(at) < revokedFor {
			return id
		}
	}
	return ""
}

// Revoked notes that an upstream has refused the credential as revoked.
func (u *Upstreams) Revoked(id string) {
	if u == nil {
		return
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	next := u.copy()
	next.revoked[id] = time.Now()
	u.current.Store(next)
}

// Accepted records that an upstream accepted the credential in a probe that began at the given time, and
// whether it responded as a host. A probe that began before a revocation does not lift it.
func (u *Upstreams) Accepted(id string, began time.Time, host bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	at, revoked := u.load().revoked[id]
	if !revoked && u.Is(id) == host {
		return
	}
	next := u.copy()
	if began.After(at) {
		delete(next.revoked, id)
	}
	delete(next.hosts, id)
	if host {
		next.hosts[id] = true
	}
	u.current.Store(next)
}

// Forget removes an upstream. A revocation that it reported stays in effect.
func (u *Upstreams) Forget(id string) { u.Accepted(id, time.Time{}, false) }

// Reset forgets everything. Call it when the upstreams now belong to another cluster.
func (u *Upstreams) Reset() {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.current.Store(nil)
}

// copy returns a copy of the state without expired revocations. mu is held.
func (u *Upstreams) copy() *upstreams {
	current := u.load()
	next := &upstreams{map[string]bool{}, map[string]time.Time{}}
	maps.Copy(next.hosts, current.hosts)
	maps.Copy(next.revoked, current.revoked)
	maps.DeleteFunc(next.revoked, func(_ string, at time.Time) bool { return time.Since(at) >= revokedFor })
	return next
}

// UpstreamNoun returns what messages call an upstream of a cluster.
func UpstreamNoun(viaHosts bool) string {
	if viaHosts {
		return "kuberelay host"
	}
	return "API server"
}
