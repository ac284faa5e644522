package accesscontrol

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// RevokesUnixGroup reports whether a revocation refuses the members of a Unix group under every client.
func (a *Access) RevokesUnixGroup(now time.Time) bool {
	for name, matches := range a.Revoked.Moved {
		if a.Revoked.has(name, now) && slices.ContainsFunc(matches, func(m identify.ClientMatch) bool { return m.UnixGroup != "" }) {
			return true
		}
	}
	return len(a.Revoked.Until) > 0 && a.Directory.HasUnixGroupClient(func(client string) bool { return a.Revoked.hasNowOrEarlier(client, now) })
}

// RevokedAfterLookup reports whether an identity is revoked, after looking up its Unix user's groups if the
// result depends on them.
func (a *Access) RevokedAfterLookup(ctx context.Context, i *identify.Identity) bool {
	a.awaitGroups(ctx, i, time.Now())
	return a.revoked(i, time.Now())
}

// awaitGroups looks up the groups of an identity's Unix user, if [Access.revoked] depends on them.
func (a *Access) awaitGroups(ctx context.Context, i *identify.Identity, now time.Time) {
	if a.RevokesUnixGroup(now) {
		a.Directory.LookUpGroups(ctx, i)
	}
}
