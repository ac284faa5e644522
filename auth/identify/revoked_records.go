package identify

import (
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// Revoked indexes revocations. The keys of records are the revoked names.
//
// A revocation of CLIENT/PERSON applies to everybody whom any client would name PERSON, unless their
// token comes from a different issuer than CLIENT's. If PERSON has a former prefix, it applies to that
// name in CLIENT's own issuers and kinds of credentials. If CLIENT has been removed or has no people, the
// origin of the name is unknown, so the revocation applies to everybody whose credential has that name.
// The same holds for the revocation of a whole client that has been removed, because a client usually has
// its user's name. The letter case of an ID token's e-mail address or login name does not matter.
//
// A revocation also applies to the credentials in its record, which may be empty. A recorded person is also refused
// under their current name in their client. That is not recorded, so that undoing an edit lets a namesake back in.
func (d *Directory) Revoked(records map[string]revocable.Record) *RevokedPeople {
	r := d.indexNames(maps.Keys(records))
	r.byEntry = make(map[revocable.Entry][]string)
	r.onlyAccounts = make(map[string]bool)
	for _, name := range slices.Sorted(maps.Keys(records)) {
		record := records[name]
		if client, _, isPerson := revocable.Name(name).Split(); isPerson {
			record = record.With(d.underCurrentName(client, record)...)
		}
		if uid, is := revocable.Name(name).UID(); is {
			r.indexAccounts(name, uid, record)
		}
		for _, e := range record.Entries() {
			r.addEntry(e, name)
		}
	}
	r.indexUIDs()
	return r
}

func (r *RevokedPeople) addEntry(e revocable.Entry, revoked string) {
	if e.Source == revocable.FromUID {
		uid, ok := revocable.OfCredential(revocable.UID, e.Name).UID()
		if ok && (e.Client == "" || e.Client == r.d.numbers[uid]) {
			r.byUID[uid] = append(r.byUID[uid], revoked)
		}
		return
	}
	e.Name = fold(e.Claim, e.Name)
	r.byEntry[e] = append(r.byEntry[e], revoked)
	if e.Source == revocable.FromUnixUser {
		r.byUser[e.Name] = append(r.byUser[e.Name], revoked)
	}
	if e.Source == revocable.FromIDToken && !slices.Contains(r.recordedClaims, e.Claim) {
		r.recordedClaims = append(r.recordedClaims, e.Claim)
	}
}

// recording returns the revoked names whose record has an entry. An ID token may be recorded for all audiences.
func (r *RevokedPeople) recording(e revocable.Entry) []string {
	e.Name = fold(e.Claim, e.Name)
	revoked := r.byEntry[e]
	if e.Audience == "" {
		return revoked
	}
	e.Audience = ""
	return slices.Concat(revoked, r.byEntry[e])
}

// recordingCredential returns the revoked names whose record has a token, a certificate or an ID token.
func (r *RevokedPeople) recordingCredential(c credential) (revoked []string) {
	switch c := c.(type) {
	case *tokenEntry:
		return r.byEntry[revocable.Entry{Source: revocable.FromToken, Name: c.sum.fingerprint()}]
	case *certificate:
		return r.byEntry[revocable.Entry{Source: revocable.FromCertificate, Name: c.leaf.Subject.CommonName}]
	case *idToken:
		for _, audience := range append([]string{""}, c.claims["aud"].values...) {
			revoked = append(revoked, r.byEntry[revocable.SubjectEntry(c.issuer.url, c.claims["sub"].text(), audience)]...)
		}
		for _, claim := range r.recordedClaims {
			e := revocable.Entry{Source: revocable.FromIDToken, Name: c.claims[claim].text(), Issuer: c.issuer.url, Claim: claim}
			for _, e.Audience = range c.claims["aud"].values {
				revoked = append(revoked, r.recording(e)...)
			}
		}
	}
	return revoked
}

// OfMatches returns, for each match of a client without people, the revoked names whose record has that match's
// credential.
func (r *RevokedPeople) OfMatches(client string) (revoked [][]string) {
	if r == nil || len(r.byEntry) == 0 {
		return nil
	}
	for _, e := range r.d.entriesOf(client) {
		revoked = append(revoked, r.recording(e))
	}
	return revoked
}
