package enforce

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

var groupLookupGuard = guard.At("members of revoked groups")

// endRevokedMembers ends the open requests of the members of a revoked Unix group. If a member has their own
// client, nobody has looked up their groups yet. It returns after wait at the latest. Each lookup has its
// own timeout, and takes effect when it ends.
func (e *Enforcer) endRevokedMembers(a *accesscontrol.Access, wait time.Duration) {
	if !a.RevokesUnixGroup(time.Now()) {
		return
	}
	var lookups sync.WaitGroup
	for _, who := range e.unixCallers() {
		groupLookupGuard.GoIn(&lookups, func() {
			if a.RevokedAfterLookup(context.Background(), &who) {
				e.recheck()
			}
		})
	}
	done := make(chan struct{})
	groupLookupGuard.Go(func() {
		lookups.Wait()
		close(done)
	})
	select {
	case <-done:
	case <-time.After(wait):
	}
}

// unixCallers returns an identity for each Unix user who has an open request.
func (e *Enforcer) unixCallers() map[string]identify.Identity {
	isUID := func(name string) bool { return revocable.Name(name).Kind() == revocable.UID }
	byUID := make(map[string]identify.Identity)
	e.o.Registry.Revoke(func(c *accesscontrol.Caller) error {
		names := c.Identity.CredentialNames()
		if i := slices.IndexFunc(names, isUID); i >= 0 {
			byUID[names[i]] = c.Identity
		}
		return nil
	})
	return byUID
}
