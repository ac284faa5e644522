package identify

import (
	"cmp"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// This file says which credentials a revocation records. docs/adr/0011 has the reasons.

// entryOf returns the entry for a match that only one caller can satisfy, and otherwise the zero value. A numeric
// uid has none either, because the system may give it to somebody else.
func entryOf(m *Match, issuers []IssuerConfig) revocable.Entry {
	switch {
	case m.TokenSHA256 != "":
		sum, _ := parseDigest(m.TokenSHA256) // the builder reports an error
		return revocable.Entry{Source: revocable.FromToken, Name: sum.fingerprint()}
	case m.UnixUser != "":
		return revocable.Entry{Source: revocable.FromUnixUser, Name: m.UnixUser}
	case m.Certificate != nil && m.Certificate.CommonName != "":
		return revocable.Entry{Source: revocable.FromCertificate, Name: m.Certificate.CommonName}
	case m.OIDC == nil:
		return revocable.Entry{}
	}
	conditions := m.OIDC.conditions()
	if len(conditions) != 1 || conditions[0].pattern || !slices.Contains(usualClaims, conditions[0].claim) {
		return revocable.Entry{}
	}
	settings := m.OIDC.Settings(issuers)
	return revocable.Entry{
		Source: revocable.FromIDToken, Name: conditions[0].value,
		Issuer: settings.URL, Claim: conditions[0].claim, Audience: settings.Audience,
	}
}

// entriesOf returns the result of entryOf for each match of a client without people. Unix users have the system's
// spelling, if it is known.
func (d *Directory) entriesOf(client string) []revocable.Entry {
	entries := slices.Clone(d.entries[client])
	for i, e := range entries {
		if e.Source == revocable.FromUnixUser {
			entries[i].Name = cmp.Or(d.system.users.get(e.Name).name, e.Name)
		}
	}
	return entries
}

// Record adds the credentials for which a revoked name stands to that revocation's record, unless that is complete.
// A client with people has none, because its revocation does not refuse them under other clients.
//
// Even a complete record gains the subjects that this process has served under its addresses. They come first, because
// gossip drops the end of a long record, and other hosts cannot find them in their configuration.
func (d *Directory) Record(name string, record revocable.Record) revocable.Record {
	configured := d.recordConfigured(name, record)
	subjects, spellings := d.servedAs(configured)
	return record.With(subjects...).Merge(configured).With(spellings...)
}

func (d *Directory) recordConfigured(name string, record revocable.Record) revocable.Record {
	client, person, isPerson := revocable.Name(name).Split()
	_, configured := d.names[client]
	switch {
	case record.IsComplete():
		return record
	case isPerson:
		return d.recordPerson(client, person, record)
	case !configured:
		return record
	}
	entries := slices.DeleteFunc(d.entriesOf(client), func(e revocable.Entry) bool { return e.Source == "" })
	return record.With(entries...).Completed()
}

func (d *Directory) recordPerson(client, person string, record revocable.Record) revocable.Record {
	entries := d.underCurrentName(client, record)
	switch {
	case entries != nil:
		return record.With(entries...).Completed()
	case d.CheckPerson(client, person) == nil:
		return record.With(d.namedAs(client, person)...).Completed()
	case record == "":
		// The name has outlived its client or its prefix. A host that still has them may know more.
		return record.With(d.namedAs("", person)...)
	}
	return record
}

// underCurrentName returns the credentials that a recorded person's name stands for in their client now. Its name,
// its prefix and its sources may have changed.
func (d *Directory) underCurrentName(client string, record revocable.Record) (current []revocable.Entry) {
	entries := slices.DeleteFunc(record.Entries(), revocable.IsLearned)
	if len(entries) == 0 {
		return nil
	}
	// Any shorter name comes from another client with a longer prefix.
	own := slices.MaxFunc(entries, func(a, b revocable.Entry) int { return cmp.Compare(len(a.Name), len(b.Name)) })
	hasPeople := func(name string) bool { return d.people[name] != nil }
	for _, name := range record.Clients(client, hasPeople) {
		current = append(current, d.namedAs(name, d.people[name].Prefix+own.Name)...)
	}
	return current
}

// namedAs returns the credentials that any client would name as a person of the given client, which may be "".
// Another issuer than that client's has other people, and a shorter prefix than its own cannot tell where the name
// begins.
func (d *Directory) namedAs(client, person string) (entries []revocable.Entry) {
	prefix := ""
	if people := d.people[client]; people != nil {
		prefix = people.Prefix
	}
	issuer := d.issuerOf(client)
	for _, n := range slices.Concat(d.namings[client], d.allNamings) {
		name, fits := strings.CutPrefix(person, n.prefix)
		if !fits || name == "" || len(n.prefix) < len(prefix) || !n.fitsIssuer(issuer) {
			continue
		}
		entries = append(entries, n.entry(name))
		if n.method() == OIDC && strings.Contains(name, "@") { // the client may have had that claim earlier
			n.claim = "email"
			entries = append(entries, n.entry(name))
		}
	}
	return entries
}

// entry returns the entry of the person who has a name, without its prefix.
func (n naming) entry(name string) revocable.Entry {
	switch n.source {
	case fromUsers:
		return revocable.Entry{Source: revocable.FromUnixUser, Name: name}
	case fromCertificates:
		return revocable.Entry{Source: revocable.FromCertificate, Name: name}
	}
	return revocable.Entry{Source: revocable.FromIDToken, Name: name, Issuer: n.source, Claim: n.claim}
}

// distinctNamings returns the namings of all clients, those with the longest prefix first.
func (d *Directory) distinctNamings() (all []naming) {
	for _, namings := range d.namings {
		all = append(all, namings...)
	}
	slices.SortFunc(all, func(a, b naming) int {
		return cmp.Or(cmp.Compare(len(b.prefix), len(a.prefix)), cmp.Compare(a.prefix, b.prefix),
			cmp.Compare(a.source, b.source), cmp.Compare(a.claim, b.claim), cmp.Compare(a.audience, b.audience))
	})
	return slices.Compact(all)
}
