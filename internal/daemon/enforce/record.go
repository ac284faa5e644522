package enforce

import (
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// Revoke stores a revocation together with the credentials for which its name stands now. owner is the client of
// a revoked credential, if that is known. The caller holds the lock on decisions, and then calls [Enforcer.Commit].
func (e *Enforcer) Revoke(name, owner string, until time.Time, reason string) error {
	former, _ := e.splitRemoved(name)
	known := revocable.WithOwner(e.o.Store.RecordOf(name).Reopened().Merge(former), owner)
	covers := e.o.Access.Load().Directory.Record(name, known)
	return e.o.Store.RevokeAll([]decision.Revocation{{Client: name, Until: until, Reason: reason, Covers: covers}})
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
