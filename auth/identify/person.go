package identify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// subject is the owner of a credential: a client, or one person of a client with many people.
type subject struct{ client, person string }

func (s subject) name() string { return revocable.OfCaller(s.client, s.person).String() }

func (i *Identity) subject() subject { return subject{i.Client, i.Person} }

// NamedBy reports whether one of the credentials is named by the method. A minted token has the name of its
// Unix user, so it counts as [UID].
func (i *Identity) NamedBy(m Method) bool {
	return slices.ContainsFunc(i.credentials[:], func(e credential) bool {
		if _, local := uidIn(e); local {
			return m == UID
		}
		return e != nil && e.method() == m
	})
}

// claim returns the claim of an ID token that names the person.
func (p *People) claim() string { return cmp.Or(p.Claim, "sub") }

const (
	// maxPerson bounds the bytes of a person's name. A sub claim has up to 255.
	maxPerson = 256
	// maxPeopleClientName bounds the bytes of the name of a client with many people. Both names together
	// must fit into a message between peers.
	maxPeopleClientName = 63
)

// subjectOf returns the named person if the client has many people, and otherwise the client
// itself. from says where the name came from, for use in a refusal.
func (d *Directory) subjectOf(client, name, from string) (subject, *Refusal) {
	people := d.people[client]
	if people == nil {
		return subject{client: client}, nil
	}
	if name == "" {
		return subject{}, refuse(ReasonUnknownClient, from+" does not name a person, and the client is many people",
			"ask an administrator which name it must have")
	}
	name = people.Prefix + name
	switch {
	case len(name) > maxPerson, !header.Writable(name):
		return subject{}, refuse(ReasonUnknownClient, "the name in "+from+" is too long, or has characters that a name cannot have", "")
	case strings.HasPrefix(name, systemPrefix):
		return subject{}, refuse(ReasonUnknownClient, "the name in "+from+" is reserved for Kubernetes", "")
	}
	return subject{client, name}, nil
}

// prefer chooses between two clients that match the same credential. A client that is a single person
// or program wins over one with many people. Of two with many people, the first in the configuration
// wins. ok is false if both are single.
func (d *Directory) prefer(a, b string) (client string, ok bool) {
	manyA := d.people[a] != nil
	manyB := d.people[b] != nil
	switch {
	case a == b, a == "":
		return b, true
	case b == "":
		return a, true
	case !manyA && !manyB:
		return "", false
	case !manyA && manyB, manyA && manyB && d.names[a] < d.names[b]:
		return a, true
	}
	return b, true
}

// first applies [Directory.prefer] to the clients that are not skipped for a purpose, and returns "" if
// there is none. ok is false if two of them are a single person or program.
func (d *Directory) first(clients []string, purpose string) (client string, ok bool) {
	for _, next := range clients {
		if d.skips(next, purpose) {
			continue
		}
		if client, ok = d.prefer(client, next); !ok {
			return "", false
		}
	}
	return client, true
}

// CheckPerson returns an error unless name is a possible name of one of the client's people.
func (d *Directory) CheckPerson(client, name string) error {
	people := d.people[client]
	switch {
	case people == nil:
		return fmt.Errorf("client %s is one person or program: omit the slash and what follows it", client)
	case name == "":
		return errors.New("the person's name is missing after the slash")
	case !strings.HasPrefix(name, people.Prefix):
		return fmt.Errorf("the names of client %s begin with %q: did you mean %s?",
			client, people.Prefix, revocable.OfPerson(client, people.Prefix+name))
	case len(name) > maxPerson, !header.Writable(name):
		return errors.New("the person's name is too long, or has characters that a name cannot have")
	}
	return nil
}

// Names returns every name that the credentials map to: the identity's own, and those that it would
// have if the clients were in another order. A revocation of any of them applies to the person. For a
// client with many people, only CLIENT/PERSON is listed, and not the client's own name.
func (i *Identity) Names(d *Directory) (all []string) {
	for _, e := range i.credentials {
		if e == nil {
			break
		}
		clients, name := e.clients(d)
		for _, client := range clients {
			s := subject{client: client}
			if people := d.people[client]; people != nil {
				if s.person = name(people); s.person == "" {
					continue
				}
				s.person = people.Prefix + s.person
			}
			if name := s.name(); !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// Groups returns the groups from the credentials: the values of an ID token's claim, the organizations
// of a certificate's subject, and the groups of a process's user (see [Client.PassesGroups]). The error
// is a [*Refusal], for example if an issuer has left out a list that was too long.
func (i *Identity) Groups(d *Directory, claim string) (all []string, err error) {
	for _, e := range i.credentials {
		if e == nil {
			break
		}
		if _, local := uidIn(e); local && !d.needsGroupNames(i.Client) {
			continue
		}
		groups, refusal := e.groups(d, claim)
		if refusal != nil {
			return nil, refusal
		}
		all = append(all, groups...)
	}
	return all, nil
}
