package revocation

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
)

// meant returns the names to revoke or lift for one that an operator has given; at least one. The name of
// a cluster's user stands for clients and for CLIENT/PERSON, which hosts of all releases understand.
// Any other name stands for itself.
func (s *speller) meant(name string, lift bool) []string {
	if s.revocable(name) == nil {
		names := s.person(name)
		if lift && s.o.Store.IsRevoked(name) { // perhaps while its spelling could not be verified
			return append([]string{name}, slices.DeleteFunc(names, func(other string) bool { return other == name || !s.o.Store.IsRevoked(other) })...)
		}
		return names
	}
	if lift && s.o.Store.IsRevoked(name) || strings.Contains(name, secret.Redacted) {
		return []string{name}
	}
	a, all := s.o.Access.Load(), s.behind(name, lift)
	var names []string
	if lift {
		for _, revoked := range slices.Sorted(maps.Keys(a.Revoked)) {
			if slices.ContainsFunc(all, func(one string) bool { return s.covers([]string{revoked}, one) }) {
				names = append(names, revoked)
			}
		}
		if len(names) > 0 {
			return names
		}
	}
	for _, one := range all {
		if !s.covers(names, one) {
			names = append(names, one)
		}
	}
	if len(names) == 0 {
		return []string{name} // the order says what is wrong with it
	}
	return names
}

// covers reports whether one of some revocations is about a client or person.
func (s *Service) covers(revoked []string, name string) bool {
	return slices.Contains(revoked, name) || len(s.o.Access.Load().Directory.RevokedPeople(slices.Values(revoked)).OfName(name)) > 0
}

// behind returns every client and CLIENT/PERSON that a user's name can stand for. With asTyped, these
// include revoked spellings that no caller has.
func (s *speller) behind(user string, asTyped bool) (names []string) {
	d, clients := s.o.Access.Load().Directory, s.o.Aliases().Clients()
	for i := range clients {
		c := &clients[i]
		if c.People == nil {
			if slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return g.Impersonate.User == user }) || s.owns(user, c) {
				names = append(names, c.Name)
			}
			continue
		}
		for _, person := range personsOf(c, user) {
			name := c.Name + "/" + person
			bare := d.Unprefixed(name)
			mistyped := strings.Contains(bare, "/") || identify.IsEvidence(bare) // more likely than such a person
			if d.CheckPerson(c.Name, person) != nil || canName(c, bare) != nil || mistyped && !s.enforcer.HasCalled(name) {
				continue
			}
			if names = append(names, s.person(name)...); asTyped && s.o.Store.IsRevoked(name) {
				names = append(names, name)
			}
		}
	}
	return names
}

// personsOf returns the persons whom a client's grants would impersonate as a user. An e-mail address
// also stands for its person if the clusters know them under another name.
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

// similarClient returns a client that has called and is not revoked, and whose name or user differs from
// a name only in letter case; "" if there is none.
func (s *Service) similarClient(name string) string {
	similar := func(other string) bool { return other != name && strings.EqualFold(other, name) }
	clients := s.o.Aliases().Clients()
	for i := range clients {
		c := &clients[i]
		named := similar(c.Name) || slices.ContainsFunc(c.Grants, func(g config.Grant) bool { return similar(g.Impersonate.User) })
		if named && s.enforcer.HasCalled(c.Name) && s.o.Access.Load().RevocationOf(c.Name, time.Now()) == "" {
			return c.Name
		}
	}
	return ""
}
