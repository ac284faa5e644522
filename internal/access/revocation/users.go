package revocation

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// resolve expands a name that an operator has given into the names to revoke or lift; there is at least
// one. A Kubernetes user name expands to clients and CLIENT/PERSON names, which hosts of all releases
// understand. Any other name stands for itself.
func (s *nameResolver) resolve(name string, lift bool) []string {
	if s.configured(name) == nil {
		names := s.person(name)
		if lift && s.o.Store.IsRevoked(name) { // it may have been revoked under an unverified spelling
			return withFirst(name, slices.DeleteFunc(names, func(other string) bool { return !s.o.Store.IsRevoked(other) }))
		}
		return names
	}
	if strings.Contains(name, secret.Redacted) {
		return []string{name}
	}
	all := s.candidatesFor(name, lift)
	if lift {
		names := s.revokedFor(all)
		if own := s.active(name); own != nil { // a removed client; a separate revocation of its user stays
			return withFirst(name, slices.DeleteFunc(names, func(other string) bool { return !joint(s.active(other), own) }))
		}
		if len(names) > 0 {
			return names
		}
	}
	names := s.withoutCovered(all)
	// A removed client's name may also be a user name. It does not cover that person on a host that still has
	// the client. For any other name without candidates, Service.order reports why it is invalid.
	if s.remembered(name) || len(names) == 0 {
		return withFirst(name, names)
	}
	return names
}

func withFirst(name string, names []string) []string {
	return append([]string{name}, slices.DeleteFunc(names, func(other string) bool { return other == name })...)
}

// revokedFor returns the revoked names that apply to any of the clients and people. It omits a client whose record
// merely has such a person's credential, because it may have others too.
func (s *Service) revokedFor(all []string) (names []string) {
	a := s.o.Access.Load()
	for _, revoked := range slices.Sorted(maps.Keys(a.Revoked.Until)) {
		applies := func(one string) bool {
			byRecord := revocable.Name(revoked).IsPerson() && slices.Contains(a.Revoked.People.OfName(one), revoked)
			return byRecord || s.covers([]string{revoked}, one)
		}
		if slices.ContainsFunc(all, applies) {
			names = append(names, revoked)
		}
	}
	return names
}

// withoutCovered omits each name to which the revocation of an earlier one would apply.
func (s *Service) withoutCovered(all []string) (names []string) {
	for _, one := range all {
		if !s.covers(names, one) {
			names = append(names, one)
		}
	}
	return names
}

// covers reports whether any of the revoked names applies to a client or person.
func (s *Service) covers(revoked []string, name string) bool {
	if slices.Contains(revoked, name) {
		return true
	}
	byName := make(map[string]revocable.Record, len(revoked))
	for _, one := range revoked {
		byName[one] = ""
	}
	return len(s.o.Access.Load().Directory.Revoked(byName).OfName(name)) > 0
}

// candidatesFor returns every client and CLIENT/PERSON that a user name can refer to. With asTyped, it also
// returns revoked names in the given spelling, even if no caller has that spelling.
func (s *nameResolver) candidatesFor(user string, asTyped bool) (names []string) {
	d := s.o.Access.Load().Directory
	clients := s.o.Aliases().Clients()
	for i := range clients {
		c := &clients[i]
		if c.People == nil {
			if impersonates(c, user) || s.owns(user, c) {
				names = append(names, c.Name)
			}
			continue
		}
		for _, person := range personsOf(c, user) {
			name := revocable.OfPerson(c.Name, person).String()
			bare := d.Unprefixed(name)
			mistyped := strings.Contains(bare, "/") || revocable.Name(bare).IsCredential() // more likely a typo than a person's name
			if d.CheckPerson(c.Name, person) != nil || canName(c, bare) != nil {
				continue
			}
			if mistyped && !s.enforcer.HasCalled(name) {
				continue
			}
			names = append(names, s.person(name)...)
			if asTyped && s.o.Store.IsRevoked(name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// personsOf returns the people for whom a client's grants would impersonate the given user. An e-mail
// address also identifies its owner if the clusters know that person by another name.
func personsOf(c *config.Client, user string) (persons []string) {
	for _, g := range c.Grants {
		before, after, personal := strings.Cut(g.Impersonate.User, header.PersonMark)
		person := strings.TrimSuffix(strings.TrimPrefix(user, before), after)
		if personal && before+person+after == user && strings.HasPrefix(person, c.People.Prefix) {
			persons = append(persons, person)
		}
	}
	if len(persons) == 0 && c.People.Claim == "email" {
		return []string{c.People.Prefix + strings.TrimPrefix(user, c.People.Prefix)}
	}
	return persons
}

// similarClient returns a client that has sent requests and is not revoked, and whose name or impersonated
// user differs from name only in letter case; "" if there is none.
func (s *Service) similarClient(name string) string {
	similar := func(other string) bool { return other != name && strings.EqualFold(other, name) }
	clients := s.o.Aliases().Clients()
	for i := range clients {
		c := &clients[i]
		named := similar(c.Name) || slices.ContainsFunc(c.Grants, func(g config.Grant) bool {
			return similar(g.Impersonate.User)
		})
		if named && s.enforcer.HasCalled(c.Name) && s.o.Access.Load().RevocationOf(c.Name, time.Now()) == "" {
			return c.Name
		}
	}
	return ""
}
