package identify

import "context"

// HasUnixGroupClient reports whether is returns true for the name of any client without people that matches
// a Unix group. The revocation of such a client refuses all members: see [Directory.LookUpGroups].
func (d *Directory) HasUnixGroupClient(is func(client string) bool) bool {
	for _, client := range d.unixGroups {
		if d.people[client] == nil && is(client) {
			return true
		}
	}
	return false
}

// LookUpGroups makes [Identity.Names] include the clients of the groups of the identity's Unix user, if it
// has one. [Directory.Identify] does not look up a user who has their own client. LookUpGroups waits no
// longer than ctx allows. After a failed lookup, the user is in no group.
func (d *Directory) LookUpGroups(ctx context.Context, i *Identity) {
	for _, e := range i.credentials {
		if uid, is := uidIn(e); is && !d.excludedFromGroups(uid) {
			_, _ = d.system.members.of(ctx, uid) // a uid may have no account, and must be served without one
		}
	}
}
