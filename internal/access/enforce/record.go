package enforce

import (
	"slices"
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
	r := decision.Revocation{Client: name, Until: until, Reason: reason}
	r.Covers = revocable.WithOwner(e.o.Store.RecordOf(name).Reopened().Merge(former), owner.Client)
	if owner.UnixUser != "" {
		r.Covers = r.Covers.With(revocable.Entry{Source: revocable.FromUnixUser, Name: owner.UnixUser})
	}
	if owner.UID != 0 {
		r.Local = r.Local.With(revocable.UIDEntry(owner.UID, ""))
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

// local returns [decision.Revocation.Local] with all that this host can add. It has one entry for each uid, so that
// renaming a client frees its uid for somebody else.
func (e *Enforcer) local(d *identify.Directory, r decision.Revocation) revocable.Record {
	for _, uid := range d.LocalUIDs(r.Client, r.Covers) {
		if !slices.ContainsFunc(r.Local.Entries(), func(known revocable.Entry) bool { return known.Name == uid.Name }) {
			r.Local = r.Local.With(uid)
		}
	}
	names, moved := e.matches().successors(r)
	if len(revocable.Matches(r.Covers)) > 0 && (e.matches().has(r.Client) || len(names)+len(moved) > 0) {
		return r.Local.Merge(revocable.Configured)
	}
	return r.Local
}

// fillRecords adds what the records lack under a configuration. That concerns revocations that were stored without a record,
// those that were too long for gossip, renamed clients, and what only this host knows about a person. It reports
// whether any record has changed. The caller holds the lock on decisions.
func (e *Enforcer) fillRecords(d *identify.Directory) bool {
	filled := make(map[string]revocable.Record)
	local := make(map[string]revocable.Record)
	ends := e.o.Store.Revocations()
	for _, r := range e.o.Store.Snapshot().Revoked {
		if longer := e.filled(d, r, ends); longer != r.Covers {
			r.Covers = longer
			filled[r.Client] = longer
		}
		if longer := e.local(d, r); longer != r.Local {
			local[r.Client] = longer
		}
	}
	if len(filled)+len(local) == 0 {
		return false
	}
	e.o.Store.AddLocal(local)
	e.o.Store.AddToRecords(filled)
	e.Peers.ExchangeSoon()
	return true
}
