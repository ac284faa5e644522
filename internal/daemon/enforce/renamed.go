package enforce

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// revokeRenamed revokes the new name of each revoked client that a reload renames. Otherwise the matches that no
// record has, such as groups, would regain access, and so would all matches at hosts of earlier releases. It
// reports whether it revoked any name. The caller holds the lock on decisions.
func (e *Enforcer) revokeRenamed(next *config.Configuration) bool {
	active := slices.DeleteFunc(slices.Clone(e.o.Store.Snapshot().Revoked), func(r decision.Revocation) bool {
		return !r.Until.IsZero() && !time.Now().Before(r.Until)
	})
	if e.config == nil || len(active) == 0 {
		return false
	}
	clients := compareClients(e.config, next)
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
