package accesscontrol

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// Revocations are the revocations of one generation of [Access]. They are immutable, and the zero value has none.
type Revocations struct {
	// Until says, by revoked name, until when the name is refused. The zero time means until an operator lifts the
	// revocation.
	Until map[string]time.Time
	// Records has the credentials that each revoked name covers.
	Records map[string]revocable.Record
	// People finds the revoked names that refer to a caller by an earlier name, or by their record. It may be nil.
	People *identify.RevokedPeople
	// Renamed has, by a client's name, the revoked names that the client had earlier.
	Renamed map[string][]string
	// Moved has, by a revoked name, the matches of its client that are now in a client with other matches too. It
	// refuses only those who meet them.
	Moved map[string][]identify.ClientMatch
}

// has reports whether a name is revoked at a time.
func (r *Revocations) has(name string, now time.Time) bool {
	until, found := r.Until[name]
	return found && (until.IsZero() || now.Before(until))
}

// hasNowOrEarlier reports whether a name is revoked, or is that of a client whose earlier name is.
func (r *Revocations) hasNowOrEarlier(name string, now time.Time) bool {
	return r.has(name, now) || slices.ContainsFunc(r.Renamed[name], func(earlier string) bool { return r.has(earlier, now) })
}

// withEarlierNames appends the revoked names that the clients among names had earlier.
func (r *Revocations) withEarlierNames(names []string) []string {
	for _, name := range names {
		names = append(names, r.Renamed[name]...)
	}
	return names
}

// among returns the revoked ones of the names, sorted and without duplicates. It modifies names.
func (r *Revocations) among(names []string, now time.Time) []string {
	names = slices.DeleteFunc(names, func(name string) bool { return !r.has(name, now) })
	slices.Sort(names)
	return slices.Compact(names)
}

// Revocations returns the sorted names of the revocations that refuse an identity's client, person or credential.
// A person who was revoked under one client is refused under every client.
func (a *Access) Revocations(i *identify.Identity, now time.Time) []string {
	if len(a.Revoked.Until) == 0 {
		return nil
	}
	names := a.Revoked.withEarlierNames(append(i.Names(a.Directory), i.Client))
	names = slices.Concat(names, slices.DeleteFunc(i.CredentialNames(), a.Revoked.People.SparesNumber), a.Revoked.People.Of(i))
	for name, matches := range a.Revoked.Moved {
		if slices.ContainsFunc(matches, func(m identify.ClientMatch) bool { return i.Meets(a.Directory, &m) }) {
			names = append(names, name)
		}
	}
	return a.Revoked.among(names, now)
}

// RevocationsOfName is [Access.Revocations] without a request: see [identify.RevokedPeople.Refusing].
func (a *Access) RevocationsOfName(ctx context.Context, name string, record revocable.Record) []string {
	if len(a.Revoked.Until) == 0 {
		return nil
	}
	now := time.Now()
	names := a.Revoked.People.Refusing(ctx, name, record, func(name string) bool { return a.Revoked.hasNowOrEarlier(name, now) })
	return a.Revoked.among(a.Revoked.withEarlierNames(names), now)
}

// RevocationOf returns the revoked name that causes a client or CLIENT/PERSON to be refused: the name
// itself, its client's present or earlier name, the same person's name under another client, or a name whose record
// covers the client. It returns "" if there is none.
func (a *Access) RevocationOf(name string, now time.Time) string {
	client := revocable.Name(name).Client()
	for _, revoked := range slices.Concat([]string{name, client}, a.Revoked.Renamed[client], a.Revoked.People.OfName(name)) {
		if a.Revoked.has(revoked, now) {
			return revoked
		}
	}
	return a.recordCovering(name, now)
}

// recordCovering returns one of the revoked names whose records cover all of a client's matches, or "" if the
// client has a match that is still served.
func (a *Access) recordCovering(client string, now time.Time) (name string) {
	for _, names := range a.Revoked.People.OfMatches(client) {
		i := slices.IndexFunc(names, func(name string) bool { return a.Revoked.has(name, now) })
		if i < 0 {
			return ""
		}
		name = names[i]
	}
	return name
}

// replaced reports whether an identity has presented a certificate of [Access.Replaced].
func (a *Access) replaced(i *identify.Identity) bool {
	return len(a.Replaced) > 0 && slices.ContainsFunc(i.CredentialNames(), func(name string) bool { return a.Replaced[name] })
}

func (a *Access) revoked(i *identify.Identity, now time.Time) bool {
	return len(a.Revoked.Until) > 0 && a.Revoked.People.Refuses(i, func() bool { return len(a.Revocations(i, now)) > 0 })
}

// revocationsAnnotation names an identity's revocations for the audit log. The caller is never told, because they
// may be other clients' names.
func (a *Access) revocationsAnnotation(i *identify.Identity, now time.Time) audit.Annotation {
	return audit.Annotation{Key: annotationRevocations, Value: strings.Join(a.Revocations(i, now), ", ")}
}
