package verify

import (
	"cmp"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
)

// Tracker holds what is known about the cluster of one kubeconfig origin. Its methods, and those of
// its records, are safe for concurrent use.
type Tracker struct {
	mu      sync.Mutex         // guards the fields below, and those of every [Record]
	records map[string]*Record // by key
	changed chan struct{}      // closed and replaced whenever a waiting request should ask again

	uid         string // empty if it is not known
	hidden      bool   // the credential may not read the UID
	provisional bool   // a primary address may still replace uid and hidden
	epoch       int    // incremented when the UID changes or the levels are replaced, which makes every address Unverified
	savedUID    string // the UID that an earlier process or kubeconfig had
	urlChanged  bool   // an earlier kubeconfig had another URL, so discovered addresses may be another cluster's

	mayBeStartingSince time.Time // see [Tracker.noteStartup]; zero unless hidden is undecided

	multiAddress bool            // the cluster has, or once had, more than one address
	firstServer  string          // the [Address.Server] that first returned uid
	strictWrites bool            // a second server has returned uid, so no write is exempt from verification
	readWith     source.Identity // the credential that last read uid; zero if a host reported it

	levels          clusterLevels
	testServers     testServers
	credentialFails bool                 // see credential.go
	excluded        map[string]exclusion // by [Address.HostPort]; see excluded.go
	excludedChanged bool                 // the caller has yet to save them
}

// NewTracker returns a tracker without addresses. savedUID may be empty. urlChanged is true if this
// process has used a kubeconfig with another server URL before.
func NewTracker(savedUID string, urlChanged bool) *Tracker {
	return &Tracker{savedUID: savedUID, urlChanged: urlChanged, changed: make(chan struct{}), excluded: make(map[string]exclusion)}
}

// Address says where an address comes from.
type Address struct {
	Server     string // identifies the API server; all routes to one server have the same value
	HostPort   string // is like Server, but does not change with the CA
	Primary    bool   // see the package comment
	ByName     bool   // it is the kubeconfig's server, dialled by its name as kubectl would
	Configured bool   // the user has listed it in addition to the kubeconfig's server
	NamedAgain bool   // it is also among the configured servers, as the first of --servers is without a kubeconfig
	Discovered bool   // it comes from EndpointSlices
	Relayed    bool   // it is reached through a peer
	Unlisted   bool   // its DNS name, or the list of hosts, no longer has it
	Retained   bool   // it was discovered, but the EndpointSlices no longer have it
	Unprobed   bool   // it is a name whose IP addresses are probed in its place
}

// Record returns the record with a key. If there is none, it returns a new one, which has no effect
// until it is passed to [Tracker.SetAddresses].
func (t *Tracker) Record(key string) *Record {
	t.mu.Lock()
	defer t.mu.Unlock()
	if r := t.records[key]; r != nil {
		return r
	}
	return &Record{tracker: t, key: key, down: true}
}

// SetAddresses replaces the cluster's addresses. Records that are left out are removed.
func (t *Tracker) SetAddresses(addresses map[*Record]Address, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.records = make(map[string]*Record, len(addresses))
	for r, a := range addresses {
		if a.Retained && !r.address.Retained {
			r.invalidate(now)
		}
		t.records[r.key] = r
		r.address = a
		// A discovered address counts only once it is verified, because it may be unreachable.
		resolvedPrimary := a.Primary && !a.ByName
		t.multiAddress = t.multiAddress || a.Configured || resolvedPrimary
		if a.Unprobed { // nothing would notice a new process at the address
			r.invalidate(now)
		}
	}
	t.notify()
}

// UID returns the cluster's UID, or else whether it is hidden, as it also is by a primary host without a grant. Both
// results are zero until some address has responded.
func (t *Tracker) UID() (uid string, hidden bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	hidden = t.hidden
	for _, r := range t.records {
		hidden = hidden || (r.noGrant && r.primary())
	}
	return t.uid, hidden && t.uid == ""
}

// LastUID returns the cluster's UID, or else the saved one, which may be empty too.
func (t *Tracker) LastUID() string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return cmp.Or(t.uid, t.savedUID)
}

// Changed returns a channel that is closed when a check ends, or when the addresses or their health
// change. Call it before asking for a [Decision], so that no change is missed.
func (t *Tracker) Changed() <-chan struct{} {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.changed
}

func (t *Tracker) notify() {
	close(t.changed)
	t.changed = make(chan struct{})
}
