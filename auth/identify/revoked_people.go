package identify

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// The sources of people's names, besides issuers' URLs.
const (
	fromCertificates = "certificate"
	fromUsers        = "user"
)

// naming is one way in which a client names its people.
type naming struct{ source, claim, audience, prefix string }

func (n naming) method() Method {
	switch n.source {
	case fromUsers:
		return UID
	case fromCertificates:
		return Certificate
	}
	return OIDC
}

// fitsIssuer reports whether a person of a client with the given issuer, or with none, may have this naming too.
func (n naming) fitsIssuer(issuer string) bool {
	return n.method() != OIDC || issuer == "" || n.source == issuer
}

// issuerOf returns the issuer of a client's people, or "".
func (d *Directory) issuerOf(client string) string {
	for _, n := range d.namings[client] {
		if n.method() == OIDC {
			return n.source
		}
	}
	return ""
}

// personKey identifies a person by their credential, independently of the client that they match.
type personKey struct{ source, claim, name string }

// usualClaims are the claims that name people at most issuers. If a revocation's client is no
// longer configured, the revoked name may have come from any of them.
var usualClaims = []string{"sub", "email", "preferred_username"}

// namingsOf returns the ways in which a client with many people names them.
func namingsOf(c *Client, issuers []IssuerConfig) (all []naming) {
	for _, m := range c.Match {
		n := naming{source: fromUsers, prefix: c.People.Prefix}
		if m.OIDC != nil {
			settings := m.OIDC.Settings(issuers)
			n.source = settings.URL
			n.audience = settings.Audience
			n.claim = c.People.claim()
		} else if m.Certificate != nil {
			n.source = fromCertificates
		}
		if !slices.Contains(all, n) {
			all = append(all, n)
		}
	}
	return all
}

// RevokedPeople finds revocations that were made under a caller's earlier name. A name changes when
// the person moves to another group, or when the client is renamed. RevokedPeople is safe for
// concurrent use, and a nil one has no revocations.
type RevokedPeople struct {
	d      *Directory
	claims []string // the claims that the keys of byKey can have
	byKey  map[personKey][]string
	byUID  map[uint32][]string
	byUser map[string][]string // see [RevokedPeople.ResolveUsers]

	cutoffs   map[revocable.Holder][]revocable.Cutoff
	unrevoked func() *unrevokedCache // see [RevokedPeople.Refuses]

	// From the records: see [Directory.Revoked].
	byEntry        map[revocable.Entry][]string
	recordedClaims []string        // the claims that the keys of byEntry have
	accounts       []string        // the Unix users in the records of revoked uids
	onlyAccounts   map[string]bool // see [RevokedPeople.SparesNumber]
}

func (d *Directory) indexNames(revoked iter.Seq[string]) *RevokedPeople {
	r := &RevokedPeople{
		d: d, claims: slices.Clone(usualClaims),
		byKey: make(map[personKey][]string), byUID: make(map[uint32][]string), byUser: make(map[string][]string),
		cutoffs:   make(map[revocable.Holder][]revocable.Cutoff),
		unrevoked: sync.OnceValue(func() *unrevokedCache { return new(unrevokedCache) }),
	}
	for _, n := range d.allNamings {
		if n.claim != "" && !slices.Contains(r.claims, n.claim) {
			r.claims = append(r.claims, n.claim)
		}
	}
	for name := range revoked {
		if c, is := revocable.CutoffOf(revocable.Name(name)); is {
			r.cutoffs[c.Holder] = append(r.cutoffs[c.Holder], c)
		}
		client, person, isPerson := revocable.Name(name).Split()
		_, configured := d.names[client]
		isClient := configured && !isPerson
		if revocable.Name(name).IsCredential() || isClient {
			continue
		}
		if isPerson {
			r.addPerson(client, person, name)
			r.addUser(client, person, name)
		} else {
			r.addEverywhere(client, name)
		}
	}
	return r
}

// indexUIDs indexes the users of unixUser matches by uid, because their requests cause no name lookup.
func (r *RevokedPeople) indexUIDs() {
	for _, u := range r.d.users {
		if u.absent == nil {
			for _, name := range slices.Compact([]string{u.name, r.d.system.users.get(u.name).name}) {
				r.byUID[u.uid] = append(r.byUID[u.uid], r.ofUser(name)...)
			}
		}
		if namesake := r.d.system.userNamesakes.get(u.name); namesake.err == nil {
			for _, name := range slices.Compact([]string{u.name, namesake.name}) {
				r.byUID[namesake.id] = append(r.byUID[namesake.id], r.ofUser(name)...)
			}
		}
	}
}

// ofUser returns the revoked names that apply to a Unix user.
func (r *RevokedPeople) ofUser(name string) []string {
	recorded := r.byEntry[revocable.Entry{Source: revocable.FromUnixUser, Name: name}]
	return slices.Concat(r.byKey[personKey{source: fromUsers, name: name}], recorded)
}

func (r *RevokedPeople) addPerson(client, person, revoked string) {
	gone := r.d.CheckPerson(client, person) != nil
	issuer := ""
	if !gone {
		issuer = r.d.issuerOf(client)
	}
	prefixed := false
	for _, n := range r.d.allNamings {
		if name, hasPrefix := strings.CutPrefix(person, n.prefix); hasPrefix && n.fitsIssuer(issuer) {
			claims := []string{n.claim, "email"} // the client may have had that claim earlier
			if gone && n.claim != "" {
				claims = r.claims
			}
			for _, claim := range claims {
				r.add(personKey{n.source, claim, name}, revoked)
			}
			prefixed = prefixed || n.prefix != ""
		}
	}
	if gone && !prefixed { // no client has the prefix any more
		r.addToSourcesOf(client, person, revoked)
		if _, name, found := strings.Cut(person, ":"); found {
			r.addToSourcesOf(client, name, revoked)
		}
	}
}

// addToSourcesOf revokes a person's name wherever a client gets its people's names from. If the client has
// no people, that may have been anywhere.
func (r *RevokedPeople) addToSourcesOf(client, name, revoked string) {
	if r.d.people[client] == nil {
		r.addEverywhere(name, revoked)
		return
	}
	for _, n := range r.d.namings[client] {
		claims := []string{""}
		if n.method() == OIDC {
			claims = r.claims // the client may have had another claim too
		}
		for _, claim := range claims {
			r.add(personKey{n.source, claim, name}, revoked)
		}
	}
}

// addEverywhere revokes a person's name in every kind of credential.
func (r *RevokedPeople) addEverywhere(name, revoked string) {
	r.add(personKey{source: fromCertificates, name: name}, revoked)
	r.add(personKey{source: fromUsers, name: name}, revoked)
	for issuer := range r.d.issuers {
		for _, claim := range r.claims {
			r.add(personKey{issuer, claim, name}, revoked)
		}
	}
}

func (r *RevokedPeople) add(k personKey, revoked string) {
	k.name = fold(k.claim, k.name)
	if k.name != "" && !slices.Contains(r.byKey[k], revoked) {
		r.byKey[k] = append(r.byKey[k], revoked)
	}
}

// Of returns the revoked names that concern an identity's person. An e-mail address counts even if it
// is not verified: whoever claims a revoked one only locks themselves out.
func (r *RevokedPeople) Of(i *Identity) (revoked []string) {
	if r == nil || len(r.byKey)+len(r.byEntry)+len(r.cutoffs) == 0 {
		return nil
	}
	for _, e := range i.credentials {
		revoked = append(revoked, r.recordingCredential(e)...)
		switch e := e.(type) {
		case *idToken:
			for _, claim := range r.claims {
				revoked = append(revoked, r.byKey[keyOfClaim(e.issuer.url, claim, e.claims[claim].text())]...)
			}
		case *certificate:
			revoked = append(revoked, r.byKey[personKey{source: fromCertificates, name: e.leaf.Subject.CommonName}]...)
			revoked = append(revoked, r.cuttingOff(e)...)
		}
		if uid, is := uidIn(e); is {
			m, _ := r.d.system.members.last(uid)
			revoked = slices.Concat(revoked, r.byUID[uid], r.ofUID(uid), r.ofUser(m.name))
		}
	}
	return revoked
}

// cuttingOff returns the revoked cutoffs that cover a certificate.
func (r *RevokedPeople) cuttingOff(c *certificate) (revoked []string) {
	if len(r.cutoffs) == 0 || c.issuer == nil { // see certificateNamed
		return nil
	}
	for _, cutoff := range r.cutoffs[revocable.HolderOf(c.leaf.Subject.CommonName, c.issuer)] {
		if c.leaf.NotBefore.Before(cutoff.Time) {
			revoked = append(revoked, cutoff.Name().String())
		}
	}
	return revoked
}

// OfName returns the revoked names that apply to CLIENT/PERSON, judging by the name alone.
func (r *RevokedPeople) OfName(name string) (revoked []string) { return r.OfMethod(name, "") }

// OfMethod is [RevokedPeople.OfName] for a person who authenticates by [UID], [Certificate] or [OIDC]. An
// empty method stands for any of them.
func (r *RevokedPeople) OfMethod(name string, method Method) (revoked []string) {
	client, person, _ := revocable.Name(name).Split()
	if r == nil {
		return nil
	}
	for _, n := range r.d.namings[client] {
		if method != "" && method != n.method() {
			continue
		}
		name := strings.TrimPrefix(person, n.prefix)
		entry := n.entry(name)
		entry.Audience = n.audience
		revoked = slices.Concat(revoked, r.byKey[keyOfClaim(n.source, n.claim, name)], r.recording(entry))
	}
	return revoked
}

// PersonalNames returns the common names and the system users' names in all matches. A client may
// have had such a name before it was renamed.
func (d *Directory) PersonalNames() []string {
	return slices.AppendSeq(d.UnixUsers(), maps.Keys(d.commonNames))
}
