package identify

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// Operator is a user of this system who approves or denies the requests of others.
type Operator struct {
	// Name is the user's name.
	Name string
	// Known are the names that the configuration gives this user among the people of the requesting
	// client.
	Known []string

	calls []string // every client or person that the user's processes can authenticate as
}

// Operator returns the user who has an ID. It waits for the system's user database, no longer
// than ctx allows.
func (d *Directory) Operator(ctx context.Context, uid uint32) (Operator, error) {
	m, err := d.system.members.of(ctx, uid)
	if err == nil && !d.excludedFromGroups(uid) {
		err = d.awaitNames(ctx, uid, m) // the user may be revoked under an unresolved name
	}
	if err != nil {
		return Operator{}, fmt.Errorf("cannot look up the user who has the ID %d: %w", uid, err)
	}
	i := Identity{credentials: [maxCredentials]credential{&uidEntry{uid: uid}}}
	return Operator{Name: m.name, calls: i.Names(d)}, nil
}

// MayBe reports whether an operator may be the same as the named client or person (CLIENT/PERSON),
// whatever credential that client presents. In doubt, it returns true: see [SamePerson].
func (d *Directory) MayBe(o Operator, name string) bool {
	client, person, many := revocable.Name(name).Split()
	prefix := ""
	if people := d.people[client]; people != nil {
		prefix = people.Prefix
	}
	bare := client
	if many {
		bare = strings.TrimPrefix(person, prefix)
	}
	authenticatesAs := slices.ContainsFunc(o.calls, func(own string) bool {
		ownPerson := revocable.Name(own).Person()
		samePerson := many && ownPerson == person
		return own == name || samePerson
	})
	if authenticatesAs || SamePerson(bare, o.Name) {
		return true
	}
	// Remove the prefix first, or it would be taken for a part of the domain in corp:EXAMPLE\ann.
	isRequester := func(known string) bool { return SamePerson(strings.TrimPrefix(known, prefix), bare) }
	return many && slices.ContainsFunc(o.Known, isRequester)
}

// SamePerson reports whether two names may belong to one person: they differ at most in
// their domains, and in upper and lower case.
func SamePerson(a, b string) bool { return strings.EqualFold(Unqualified(a), Unqualified(b)) }

// ShareName reports whether a name in a and a name in b may belong to the same person.
func ShareName(a, b []string) bool {
	return slices.ContainsFunc(a, func(one string) bool {
		return slices.ContainsFunc(b, func(other string) bool { return SamePerson(one, other) })
	})
}

// Unqualified removes the domain from a name. It returns ann for both ann@example.org and CORP\ann.
func Unqualified(name string) string {
	name, _, _ = strings.Cut(name, "@")
	return name[strings.LastIndexByte(name, '\\')+1:]
}
