package identify

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
)

// subject is whom evidence belongs to: a client, or one person of a client that is many.
type subject struct{ client, person string }

func (s subject) name() string {
	if s.person == "" {
		return s.client
	}
	return s.client + "/" + s.person
}

func (i *Identity) subject() subject { return subject{i.Client, i.Person} }

// claim returns the claim of an ID token that names the person.
func (p *People) claim() string { return cmp.Or(p.Claim, "sub") }

const (
	// maxPerson bounds the bytes of a person's name. A sub claim has up to 255.
	maxPerson = 256
	// maxManyName bounds those of the name of a client that is many people: peers send
	// each other both names.
	maxManyName = 63
)

// subjectOf returns the person with a name, if the client is many people, and else the
// client itself. from says where the name was, for the person.
func (d *Directory) subjectOf(client, name, from string) (subject, *Refusal) {
	people := d.people[client]
	if people == nil {
		return subject{client: client}, nil
	}
	if name == "" {
		return subject{}, refuse(ReasonUnknownClient, from+" does not name a person, and the client is many people; ask an administrator which name it must have")
	}
	name = people.Prefix + name
	switch {
	case len(name) > maxPerson, !header.Writable(name):
		return subject{}, refuse(ReasonUnknownClient, "the name in "+from+" is too long, or has characters that a name cannot have")
	case strings.HasPrefix(name, systemPrefix):
		return subject{}, refuse(ReasonUnknownClient, "the name in "+from+" is reserved for Kubernetes")
	}
	return subject{client, name}, nil
}

// prefer returns which of two clients the same evidence identifies: one that is a single
// person or program, else the first in the configuration. ok is false if both are single.
func (d *Directory) prefer(a, b string) (client string, ok bool) {
	switch manyA, manyB := d.people[a] != nil, d.people[b] != nil; {
	case a == b, a == "":
		return b, true
	case b == "":
		return a, true
	case !manyA && !manyB:
		return "", false
	case manyA != manyB && manyB, manyA && manyB && d.names[a] < d.names[b]:
		return a, true
	}
	return b, true
}

// first returns which of several clients the same evidence identifies for a purpose; "" if there
// is none. ok is false if two of them are single.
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

// CheckPerson returns why a client cannot have a person with the name; nil if it can.
func (d *Directory) CheckPerson(client, name string) error {
	people := d.people[client]
	switch {
	case people == nil:
		return fmt.Errorf("client %s is one person or program: omit the slash and what follows it", client)
	case name == "":
		return errors.New("the person's name is missing after the slash")
	case !strings.HasPrefix(name, people.Prefix):
		return fmt.Errorf("the names of client %s begin with %q: did you mean %s/%s%s?", client, people.Prefix, client, people.Prefix, name)
	case len(name) > maxPerson, !header.Writable(name):
		return errors.New("the person's name is too long, or has characters that a name cannot have")
	}
	return nil
}

// Names returns every name that the evidence stands for: the identity's own, and those that
// it would have if the clients were in another order. A revocation of any of them concerns
// the person. Clients that are many people are not among them.
func (i *Identity) Names(d *Directory) (all []string) {
	for _, e := range i.evidence {
		if e == nil {
			break
		}
		clients, name := e.clients(d)
		for _, client := range clients {
			of := subject{client: client}
			if people := d.people[client]; people != nil {
				if of.person = name(people); of.person == "" {
					continue
				}
				of.person = people.Prefix + of.person
			}
			if name := of.name(); !slices.Contains(all, name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// Groups returns the names of the groups that the evidence shows: of an ID token those in
// the claim, of a certificate the subject's organizations, of a process the groups of its
// user. The error is a [*Refusal]: an issuer may leave out a list that is too long.
func (i *Identity) Groups(d *Directory, claim string) (all []string, err error) {
	for _, e := range i.evidence {
		if e == nil {
			break
		}
		groups, refusal := e.groups(d, claim)
		if refusal != nil {
			return nil, refusal
		}
		all = append(all, groups...)
	}
	return all, nil
}
