package enforce

import (
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// Owner says whose a revoked credential is. Any field may be zero.
type Owner struct {
	Client   string // of a certificate or token
	UnixUser string // of a uid
	UID      uint32 // the Unix user's on this host
}

// Revoke stores a revocation together with the credentials for which its name stands now. The caller holds the lock
// on decisions, and then calls [Enforcer.Commit].
func (e *Enforcer) Revoke(name string, owner Owner, until time.Time, reason string) error {
	former, _ := e.splitRemoved(name)
	r := decision.Revocation{Client: name, Until: until, Reason: reason, UID: owner.UID}
	r.Covers = revocable.WithOwner(e.o.Store.RecordOf(name).Reopened().Merge(former), owner.Client)
	if owner.UnixUser != "" {
		r.Covers = r.Covers.With(revocable.Entry{Source: revocable.FromUnixUser, Name: owner.UnixUser})
	}
	r.Covers = e.filled(e.o.Access.Load().Directory, r, e.o.Store.Revocations())
	return e.o.Store.RevokeAll([]decision.Revocation{r})
}

// filled returns a revocation's record with all that this host can add. ends has the end of each revocation.
func (e *Enforcer) filled(d *identify.Directory, r decision.Revocation, ends map[string]time.Time) revocable.Record {
	r.Covers = d.Record(r.Client, r.Covers)
	if revocable.Name(r.Client).Kind() != revocable.Client {
		return r.Covers
	}
	return e.matches().follow(d, r, ends)
}

// fillRecords adds what the records lack under a configuration. That concerns the revocations of earlier releases,
// those that were too long for gossip, renamed clients, and what only this host knows about a person. It reports
// whether any record has changed. The caller holds the lock on decisions.
func (e *Enforcer) fillRecords(d *identify.Directory) bool {
	filled := make(map[string]revocable.Record)
	uids := make(map[string]uint32)
	ends := e.o.Store.Revocations()
	for _, r := range e.o.Store.Snapshot().Revoked {
		if longer := e.filled(d, r, ends); longer != r.Covers {
			filled[r.Client] = longer
		}
		if revocable.Name(r.Client).Kind() == revocable.UID && r.UID == 0 {
			if uid, _ := d.LocalUID(r.Covers); uid != 0 {
				uids[r.Client] = uid
			}
		}
	}
	if len(filled)+len(uids) == 0 {
		return false
	}
	e.o.Store.SetUIDs(uids)
	e.o.Store.AddToRecords(filled)
	e.Peers.ExchangeSoon()
	return true
}
