package identify

import (
	"context"
	"crypto/x509"
	"crypto/x509/pkix"
	"maps"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// This file finds a caller's revocations without a request. It builds the credentials that the configuration
// describes, and checks them as it would a request's. They are not verified, so they never leave this package.

// Refusing returns the sorted names of the revocations that refuse any credential of a client, a CLIENT/PERSON or
// a credential's name. record has the credentials of a client that is no longer configured. inForce reports whether
// a name is revoked now. Refusing may look up Unix users, for as long as ctx allows.
//
// The result is for messages. It misses what only a request shows, such as a certificate's serial number.
func (r *RevokedPeople) Refusing(ctx context.Context, name string, record revocable.Record, inForce func(string) bool) []string {
	if r == nil {
		return nil
	}
	names := []string{name}
	if revocable.Name(name).IsPerson() {
		names = append(names, revocable.Name(name).Client())
		names = append(names, r.OfName(name)...)
	}
	for _, c := range r.d.credentialsOf(ctx, name, record) {
		i := &Identity{credentials: [maxCredentials]credential{c}}
		if r.d.HasUnixGroupClient(inForce) {
			r.d.LookUpGroups(ctx, i)
		}
		names = slices.Concat(names, i.Names(r.d), r.Of(i))
		if c.method() != Certificate {
			names = append(names, slices.DeleteFunc(i.CredentialNames(), r.SparesNumber)...)
		}
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return !inForce(name) })
}

func (d *Directory) credentialsOf(ctx context.Context, name string, record revocable.Record) (all []credential) {
	client, _, isPerson := revocable.Name(name).Split()
	_, configured := d.names[client]
	switch {
	case revocable.Name(name).IsCredential():
		return d.credentialsNamed(name)
	case isPerson && d.people[client] != nil:
		return d.credentialsOfPerson(ctx, client, d.Unprefixed(name))
	case configured && !isPerson:
		return d.credentialsOfClient(client)
	}
	for _, e := range record.Entries() {
		all = append(all, d.credentialsOfEntry(ctx, e)...)
	}
	return all
}

func (d *Directory) credentialsOfClient(client string) (all []credential) {
	for _, token := range d.tokens {
		if token.client == client {
			all = append(all, token)
		}
	}
	for _, uid := range d.uids {
		if uid.client == client {
			all = append(all, uid)
		}
	}
	for commonName, owner := range d.commonNames {
		if owner == client {
			all = append(all, certificateNamed(commonName))
		}
	}
	return append(all, d.idTokensOf(client)...)
}

// credentialsOfPerson takes the person's name without its prefix.
func (d *Directory) credentialsOfPerson(ctx context.Context, client, person string) (all []credential) {
	for _, n := range d.namings[client] {
		if n.method() != OIDC {
			all = append(all, d.credentialsOfEntry(ctx, n.entry(person))...)
		}
	}
	return append(all, d.idTokensOf(client, condition{claim: d.people[client].claim(), value: person})...)
}

func (d *Directory) credentialsOfEntry(ctx context.Context, e revocable.Entry) []credential {
	switch e.Source {
	case revocable.FromToken:
		return d.credentialsNamed(revocable.OfCredential(revocable.Token, e.Name).String())
	case revocable.FromCertificate:
		return []credential{certificateNamed(e.Name)}
	case revocable.FromUnixUser:
		if user, err := findUserExactly(ctx, e.Name); err == nil {
			return []credential{&uidEntry{uid: user.id}}
		}
	case revocable.FromIDToken:
		if known := d.issuers[e.Issuer]; known != nil {
			return []credential{known.tokenWith(e.Audience, condition{claim: e.Claim, value: e.Name})}
		}
	}
	return nil
}

// credentialsNamed is the inverse of [Identity.CredentialNames], except for certificates.
func (d *Directory) credentialsNamed(name string) (all []credential) {
	if uid, is := revocable.Name(name).UID(); is {
		return []credential{&uidEntry{uid: uid}}
	}
	for _, token := range d.tokens {
		if token.id() == name {
			all = append(all, token)
		}
	}
	for issuer, known := range d.issuers {
		escaped, is := strings.CutPrefix(name, NameOfSubject(issuer, ""))
		if subject, err := url.PathUnescape(escaped); is && err == nil {
			all = append(all, known.tokenWith("", condition{claim: "sub", value: subject}))
		}
	}
	return all
}

// idTokensOf returns a token for each OIDC match of a client. The claims in more replace those of the match.
func (d *Directory) idTokensOf(client string, more ...condition) (all []credential) {
	for _, known := range d.issuers {
		for _, r := range known.all {
			if r.client == client {
				all = append(all, known.tokenWith(r.settings.Audience, slices.Concat(r.conditions, more)...))
			}
		}
	}
	return all
}

// tokenWith returns a token that meets the conditions. An empty audience stands for all.
func (s *rules) tokenWith(audience string, conditions ...condition) *idToken {
	audiences := []string{audience}
	if audience == "" {
		audiences = slices.Collect(maps.Keys(s.audiences))
	}
	claims := map[string]claim{"aud": {aList, audiences}, "email_verified": {aBoolean, []string{"true"}}}
	for _, c := range conditions {
		claims[c.claim] = claim{aString, []string{c.value}}
	}
	return &idToken{issuer: s.issuer, subject: claims["sub"].text(), claims: claims}
}

func certificateNamed(commonName string) *certificate {
	return &certificate{leaf: &x509.Certificate{Subject: pkix.Name{CommonName: commonName}}}
}
