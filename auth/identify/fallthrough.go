package identify

import (
	"context"
	"slices"
	"time"
)

// Approving is the purpose of a request to approve or deny access requests. No cluster has this name.
const Approving = "(approving)"

// For returns the identity that applies to a purpose, which is a cluster's name or [Approving]. i is a
// result of [Directory.Identify]. The client stays the same, unless it falls through and lacks the
// purpose. In that case, the result is the first client that matches all the credentials and is not
// skipped in the same way. If there is none, the client stays the same.
//
// It waits for the system's user database if a user's groups are needed, no longer than ctx allows.
func (d *Directory) For(ctx context.Context, i Identity, purpose string) Identity {
	i.purpose = purpose
	if d.skips(i.Client, purpose) && d.awaitGroups(ctx, &i) {
		if who := d.next(&i, d.now()); who != (subject{}) {
			i.Client = who.client
			i.Person = who.person
		}
	}
	if purpose != "" && d.needsGroupNames(i.Client) {
		d.lookUpGroupNames(ctx, &i)
	}
	return i
}

// needsGroupNames reports whether the Unix group names of a client's people have to be looked up.
func (d *Directory) needsGroupNames(client string) bool {
	if passes, set := d.passesGroups[client]; set {
		return passes
	}
	return d.people[client] != nil
}

func (d *Directory) lookUpGroupNames(ctx context.Context, i *Identity) {
	for _, e := range i.credentials {
		if uid, is := uidIn(e); is {
			_, _ = d.system.named.of(ctx, uid) // [Identity.Groups] reports a failure
		}
	}
}

// awaitGroups looks up the groups of an identity's Unix user, if it has one, and reports whether
// they can be matched.
func (d *Directory) awaitGroups(ctx context.Context, i *Identity) bool {
	for _, e := range i.credentials {
		if uid, is := uidIn(e); is && len(d.unixGroups) > 0 {
			m, err := d.system.members.of(ctx, uid)
			return err == nil && d.awaitNames(ctx, uid, m) == nil
		}
	}
	return true
}

// skips reports whether a client is skipped for a purpose, because it falls through and lacks that
// purpose.
func (d *Directory) skips(client, purpose string) bool {
	purposes, fallsThrough := d.purposes[client]
	return fallsThrough && purpose != "" && !slices.Contains(purposes, purpose)
}

// next returns the subject that all the credentials identify, among the clients that are not skipped for
// the identity's purpose. It returns the zero value if there is none.
func (d *Directory) next(i *Identity, now time.Time) (agreed subject) {
	for n, e := range i.credentials {
		if e == nil {
			break
		}
		who, _, refusal := e.resolve(d, now, i.purpose)
		disagrees := n > 0 && who != agreed
		if refusal != nil || disagrees {
			return subject{}
		}
		agreed = who
	}
	return agreed
}

// uidIn returns the Unix user ID of a credential, if it has one.
func uidIn(e credential) (uid uint32, ok bool) {
	switch e := e.(type) {
	case *uidEntry:
		return e.uid, true
	case *minted:
		return e.uid, true
	}
	return 0, false
}

// MayOverlap reports whether one credential can satisfy both matches, for example because a person is
// in two groups.
func (m *Match) MayOverlap(other *Match, issuers []IssuerConfig) bool {
	local := func(m *Match) bool { return m.UID != nil || m.UnixUser != "" || m.UnixGroup != "" }
	switch {
	case local(m) && local(other):
		return m.UnixGroup != "" || other.UnixGroup != ""
	case m.Certificate != nil && other.Certificate != nil:
		return m.Certificate.Organization != "" || other.Certificate.Organization != ""
	case m.OIDC == nil || other.OIDC == nil:
		return false
	}
	ours := m.OIDC.Settings(issuers)
	theirs := other.OIDC.Settings(issuers)
	if ours.URL != theirs.URL || ours.Audience != theirs.Audience {
		return false
	}
	for _, a := range m.OIDC.conditions() {
		list := !isSingle(a.claim) && (isList(a.claim) || m.OIDC.List || other.OIDC.List)
		for _, b := range other.OIDC.conditions() {
			if a.claim == b.claim && !list && !a.allows(b.value) && !b.allows(a.value) {
				return false
			}
		}
	}
	return true
}

// Method returns the authentication method that a listener must accept for a match. For a Unix user that is [UID]:
// the tokens of kuberelay credential come from a listener that accepts it, and only their own host accepts them.
func (m *Match) Method() Method {
	switch {
	case m.TokenSHA256 != "":
		return Bearer
	case m.Certificate != nil:
		return Certificate
	case m.OIDC != nil:
		return OIDC
	}
	return UID
}

// Groups returns the groups that a match requires: a Unix group, an organization, or the values of list claims.
func (m *Match) Groups() (groups []string) {
	switch {
	case m.UnixGroup != "":
		return []string{m.UnixGroup}
	case m.Certificate != nil && m.Certificate.Organization != "":
		return []string{m.Certificate.Organization}
	case m.OIDC == nil:
		return nil
	}
	conditions := m.OIDC.conditions()
	for _, c := range conditions {
		if declaredList := m.OIDC.List && len(conditions) == 1; declaredList || isList(c.claim) {
			groups = append(groups, c.value)
		}
	}
	return groups
}
