package enforce

import (
	"maps"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/proxy/admission"
)

// Revoke stores a revocation together with the credentials for which its name stands now. The caller holds the lock
// on decisions, and then calls [Enforcer.Commit].
func (e *Enforcer) Revoke(name string, until time.Time, reason string) error {
	known := e.o.Store.RecordOf(name).Reopened().Merge(e.removed[name])
	covers := e.o.Access.Load().Directory.Record(name, known)
	return e.o.Store.RevokeAll([]decision.Revocation{{Client: name, Until: until, Reason: reason, Covers: covers}})
}

// rememberRemoved keeps the records of the clients that the next access rules no longer have, because an operator
// may revoke them afterwards. The caller holds the lock on decisions.
func (e *Enforcer) rememberRemoved(next *admission.Access) {
	if current := e.o.Access.Load(); current != nil {
		for name := range current.Clients {
			if next.Clients[name] == nil {
				e.removed[name] = current.Directory.Record(name, "")
			}
		}
	}
	maps.DeleteFunc(e.removed, func(name string, _ revocable.Record) bool { return next.Clients[name] != nil })
}

// fillRecords adds what the records lack under a configuration. That concerns the revocations of earlier releases,
// those that were too long for gossip, and the new names of renamed clients. It reports whether any
// record has changed. The caller holds the lock on decisions.
func (e *Enforcer) fillRecords(d *identify.Directory) bool {
	filled := make(map[string]revocable.Record)
	for name, record := range e.o.Store.Snapshot().Records() {
		if longer := d.Record(name, record); longer != record {
			filled[name] = longer
		}
	}
	if len(filled) == 0 {
		return false
	}
	e.o.Store.AddToRecords(filled)
	e.Peers.ExchangeSoon()
	return true
}
