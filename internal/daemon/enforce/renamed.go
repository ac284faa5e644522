package enforce

import (
	"reflect"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

// revokeRenamed revokes the new name of each revoked client that a reload renames. Otherwise the client's
// tokens, or a whole group, would regain access under the new name. It reports whether it revoked any name.
// The caller holds the lock on decisions.
func (e *Enforcer) revokeRenamed(before, next []config.Client) (revoked bool) {
	for _, r := range e.o.Store.Snapshot().Revoked {
		if !r.Until.IsZero() && !time.Now().Before(r.Until) {
			continue
		}
		for _, name := range newNames(r.Client, before, next) {
			if e.o.Store.IsRevoked(name) {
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

// newNames returns the names to which a client was renamed: if the client was removed, the added clients
// that share a match entry with it.
func newNames(client string, before, next []config.Client) (names []string) {
	find := func(all []config.Client, name string) int {
		return slices.IndexFunc(all, func(c config.Client) bool { return c.Name == name })
	}
	old := find(before, client)
	if old < 0 || find(next, client) >= 0 {
		return nil
	}
	inOldClient := func(m identify.Match) bool {
		return slices.ContainsFunc(before[old].Match, func(own identify.Match) bool { return reflect.DeepEqual(own, m) })
	}
	for i := range next {
		c := &next[i]
		// One person's revocation must not refuse a whole group that the person has joined.
		becameGroup := c.People != nil && before[old].People == nil
		if !becameGroup && slices.ContainsFunc(c.Match, inOldClient) && find(before, c.Name) < 0 {
			names = append(names, c.Name)
		}
	}
	return names
}
