package enforce

import (
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// revokeRenamed revokes the new name of each revoked client or person that a reload renames. Otherwise their
// credentials would regain access under the new name. It reports whether it revoked any name. The caller
// holds the lock on decisions.
func (e *Enforcer) revokeRenamed(next *config.Configuration, directory *identify.Directory) (revoked bool) {
	active := slices.DeleteFunc(slices.Clone(e.o.Store.Snapshot().Revoked), func(r decision.Revocation) bool {
		return !r.Until.IsZero() && !time.Now().Before(r.Until)
	})
	if e.config == nil || len(active) == 0 {
		return false
	}
	clients := compareClients(e.config, next)
	people := comparePeople(clients, e.o.Access.Load().Directory, directory, active)
	for _, r := range active {
		for _, name := range slices.Concat(clients.newNames(r.Client), people.newNames(r)) {
			if until, is := e.o.Store.RevokedUntil(name); is && !decision.Shortens(until, r.Until) {
				continue
			}
			err := e.o.Store.Revoke(name, r.Until, r.Reason) // it is in effect even if it cannot be saved
			e.o.Log.Warn("a revoked client was renamed, so its new name is revoked too",
				zap.String("client", name), zap.String("previous", r.Client), zap.Error(err))
			revoked = true
		}
	}
	return revoked
}
