package identify

import "slices"

// ClientMatch is one match of a client.
type ClientMatch struct {
	Match

	Client string
	Index  int // in the client's matches
}

// Meets reports whether one of an identity's credentials meets a match of d, whichever client the identity has. It
// judges a Unix user by the last lookup: see [Directory.LookUpGroups].
func (i *Identity) Meets(d *Directory, m *ClientMatch) bool {
	return slices.ContainsFunc(i.credentials[:], func(c credential) bool {
		switch c := c.(type) {
		case *tokenEntry:
			sum, err := parseDigest(m.TokenSHA256)
			return err == nil && sum == c.sum
		case *certificate:
			return m.admitsCertificate(c)
		case *idToken:
			known := d.issuers[c.issuer.url]
			return known != nil && slices.ContainsFunc(known.matches(c), func(r match) bool { return r.client == m.Client && r.index == m.Index })
		}
		uid, isUID := uidIn(c)
		return isUID && m.admitsUID(d, uid)
	})
}

func (m *ClientMatch) admitsCertificate(c *certificate) bool {
	switch {
	case m.Certificate == nil:
		return false
	case m.Certificate.Organization != "":
		return slices.Contains(c.leaf.Subject.Organization, m.Certificate.Organization)
	}
	return c.leaf.Subject.CommonName == m.Certificate.CommonName
}

func (m *ClientMatch) admitsUID(d *Directory, uid uint32) bool {
	switch {
	case m.UID != nil:
		return *m.UID == uid
	case m.UnixUser != "":
		user, namesake := d.system.users.get(m.UnixUser), d.system.userNamesakes.get(m.UnixUser)
		return user.err == nil && user.id == uid || namesake.err == nil && namesake.id == uid
	case m.UnixGroup != "" && !d.excludedFromGroups(uid):
		member, _ := d.system.members.last(uid)
		return slices.Contains(d.groupsOf(member.gids), m.UnixGroup) || slices.Contains(d.lostGroupsOf(member), m.UnixGroup)
	}
	return false
}
