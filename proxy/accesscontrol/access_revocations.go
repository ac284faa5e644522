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

// The exported functions of this file are not methods, because the methods of [Access] are public API.

// Revocations returns the sorted names of the revocations that refuse an identity's client, person or credential.
// A person who was revoked under one client is refused under every client.
func Revocations(a *Access, i *identify.Identity, now time.Time) []string {
	if len(a.Revoked) == 0 {
		return nil
	}
	names := a.withEarlierNames(append(i.Names(a.Directory), i.Client))
	names = slices.Concat(names, slices.DeleteFunc(i.CredentialNames(), a.RevokedPeople.SparesNumber), a.RevokedPeople.Of(i))
	names = slices.DeleteFunc(names, func(name string) bool { return !a.revokedName(name, now) })
	slices.Sort(names)
	return slices.Compact(names)
}

// RevocationsOfName is [Revocations] without a request: see [identify.RevokedPeople.Refusing].
func RevocationsOfName(ctx context.Context, a *Access, name string, record revocable.Record) []string {
	if len(a.Revoked) == 0 {
		return nil
	}
	now := time.Now()
	names := a.withEarlierNames(a.RevokedPeople.Refusing(ctx, name, record, func(name string) bool { return a.isOrWasRevokedName(name, now) }))
	names = slices.DeleteFunc(names, func(name string) bool { return !a.revokedName(name, now) })
	slices.Sort(names)
	return slices.Compact(names)
}

// withEarlierNames appends the revoked names that the clients among names had earlier.
func (a *Access) withEarlierNames(names []string) []string {
	for _, name := range names {
		names = append(names, a.Renamed[name]...)
	}
	return names
}

// isOrWasRevokedName reports whether a name is revoked, or is that of a client whose earlier name is.
func (a *Access) isOrWasRevokedName(name string, now time.Time) bool {
	return a.revokedName(name, now) || slices.ContainsFunc(a.Renamed[name], func(earlier string) bool { return a.revokedName(earlier, now) })
}

// replaced reports whether an identity has presented a certificate of [Access.Replaced].
func (a *Access) replaced(i *identify.Identity) bool {
	return len(a.Replaced) > 0 && slices.ContainsFunc(i.CredentialNames(), func(name string) bool { return a.Replaced[name] })
}

func (a *Access) revoked(i *identify.Identity, now time.Time) bool {
	return len(a.Revoked) > 0 && a.RevokedPeople.Refuses(i, func() bool { return len(Revocations(a, i, now)) > 0 })
}

// revocationsAnnotation names an identity's revocations for the audit log. The caller is never told, because they
// may be other clients' names.
func (a *Access) revocationsAnnotation(i *identify.Identity, now time.Time) audit.Annotation {
	return audit.Annotation{Key: annotationRevocations, Value: strings.Join(Revocations(a, i, now), ", ")}
}
