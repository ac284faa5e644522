package accesscontrol

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// RevokesUnixGroup reports whether a revocation refuses the members of a Unix group under every client. It is
// not a method, because the methods of [Access] are public API.
func RevokesUnixGroup(a *Access, now time.Time) bool {
	return len(a.Revoked) > 0 && a.Directory.HasUnixGroupClient(func(client string) bool { return a.isOrWasRevokedName(client, now) })
}

// RevokedAfterLookup reports whether an identity is revoked, after looking up its Unix user's groups if the
// result depends on them.
func RevokedAfterLookup(ctx context.Context, a *Access, i *identify.Identity) bool {
	a.awaitGroups(ctx, i, time.Now())
	return a.revoked(i, time.Now())
}

// awaitGroups looks up the groups of an identity's Unix user, if [Access.revoked] depends on them.
func (a *Access) awaitGroups(ctx context.Context, i *identify.Identity, now time.Time) {
	if RevokesUnixGroup(a, now) {
		a.Directory.LookUpGroups(ctx, i)
	}
}
