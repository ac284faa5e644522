package enforce

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// followRenames keeps the revocations in effect for the clients that a reload renames. It reports whether it has changed
// the store. The caller holds the lock on decisions.
func (e *Enforcer) followRenames(next *config.Configuration) bool {
	active := slices.DeleteFunc(slices.Clone(e.o.Store.Snapshot().Revoked), func(r decision.Revocation) bool {
		return !r.Until.IsZero() && !time.Now().Before(r.Until)
	})
	if e.config == nil || len(active) == 0 {
		return false
	}
	clients := compareClients(e.config, next)
	recorded := e.recordRenamed(active, clients)
	revoked := e.revokeRenamed(active, clients)
	return recorded || revoked
}

// recordRenamed adds the new name of each revoked person's client to that person's record. It reports whether there
// was any.
func (e *Enforcer) recordRenamed(active []decision.Revocation, clients *clientChanges) bool {
	words := make(map[string]revocable.Record)
	for _, r := range active {
		client, _, isPerson := revocable.Name(r.Client).Split()
		if !isPerson || r.Covers == "" {
			continue
		}
		for _, old := range r.Covers.Clients(client, clients.existed) {
			for _, name := range clients.newNames(old) {
				words[r.Client] = words[r.Client].WithClient(name)
			}
		}
	}
	e.o.Store.AddToRecords(words)
	return len(words) > 0
}

// revokeRenamed revokes the new name of each revoked client that a reload renames. Otherwise the matches that no
// record has, such as groups, would regain access. It reports whether it revoked any name.
func (e *Enforcer) revokeRenamed(active []decision.Revocation, clients *clientChanges) bool {
	var added []decision.Revocation
	ends := make(map[string]time.Time) // of the added revocations
	for _, r := range active {
		for _, name := range clients.newNames(r.Client) {
			until, revoked := ends[name]
			if !revoked {
				until, revoked = e.o.Store.RevokedUntil(name)
			}
			if revoked && !decision.Shortens(until, r.Until) {
				continue
			}
			ends[name] = r.Until
			added = append(added, decision.Revocation{Client: name, Until: r.Until, Reason: r.Reason})
			e.o.Log.Warn("a revoked client was renamed, so its new name is revoked too",
				zap.String("client", name), zap.String("previous", r.Client))
		}
	}
	if len(added) == 0 {
		return false
	}
	if err := e.o.Store.RevokeAll(added); err != nil { // they are in effect anyway
		e.o.Log.Error("cannot save the revocations of renamed clients", zap.Error(err))
	}
	return true
}
