package grant

import (
	"maps"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Aliases knows under which other names a client, a person or an approver can be revoked.
type Aliases struct {
	config *config.Configuration
	access *accesscontrol.Access
	kept   []decision.Presented
}

// Aliases returns the aliases under the current configuration.
func (s *Service) Aliases() Aliases {
	return Aliases{s.configured.Load().config, s.o.Access.Load(), s.o.Store.Snapshot().Presented}
}

// Clients returns the configuration of all clients, which must not be modified.
func (all Aliases) Clients() []config.Client { return all.config.Clients }

// Client returns the configuration of a client; nil if there is no client of that name.
func (all Aliases) Client(name string) *config.Client {
	for i := range all.config.Clients {
		if all.config.Clients[i].Name == name {
			return &all.config.Clients[i]
		}
	}
	return nil
}

// of returns the names of the credentials that a client or person is configured with or has presented, and the
// aliases of those names.
func (all Aliases) of(name string) []string {
	names := slices.Clone(all.access.Presented(name))
	for _, p := range all.kept {
		if p.Client == name {
			names = append(names, p.Name)
		}
	}
	c := all.Client(revocable.Name(name).Client())
	if c == nil {
		return names
	}
	bySubject := func(claim string) bool { return claim == "" || claim == "sub" }
	for _, m := range c.Match {
		subject := ""
		switch {
		case m.TokenSHA256 != "":
			names = append(names, revocable.OfCredential(revocable.Token, m.TokenSHA256[:8]).String())
		case m.OIDC == nil:
			// Only an OIDC match has a subject.
		case c.People != nil && bySubject(c.People.Claim):
			subject = all.access.Directory.Unprefixed(name)
		case c.People == nil && bySubject(m.OIDC.Claim) && m.OIDC.Value != "":
			subject = m.OIDC.Value
		case c.People == nil && m.OIDC.Claims != nil:
			subject = (*m.OIDC.Claims)["sub"]
		}
		if subject != "" {
			names = append(names, identify.NamesOfSubject(m.OIDC.Settings(all.config.Issuers).URL, subject)...)
		}
	}
	return names
}

// concerns reports whether the revocation of a name is about a client or person.
func (all Aliases) concerns(revoked, name string) bool {
	uid, user := revocable.Name(revoked).UID()
	if slices.Contains(all.of(name), revoked) {
		return true
	}
	return user && slices.Contains(all.access.Directory.NamesOfUser(uid), name)
}

// revocationsOf returns the revoked names that apply to a person, or whose record has any credential of a client.
func revocationsOf(revoked *identify.RevokedPeople, name string) []string {
	return append(revoked.OfName(name), slices.Concat(revoked.OfMatches(name)...)...)
}

// recordNames reports whether the record of a revoked name has an approver's name. For a person, any credential
// counts, as the revoked name itself does. A client's certificate or ID token may be a program's.
func recordNames(revoked revocable.Name, record revocable.Record, approver string) bool {
	return slices.ContainsFunc(record.Entries(), func(e revocable.Entry) bool {
		if revoked.IsPerson() && !revocable.IsLearned(e) {
			return identify.SamePerson(e.Name, approver)
		}
		return e.Source == revocable.FromUnixUser && e.Name == approver
	})
}

// RevocationOf returns the name under which an approver or operator is revoked; "" if there is none. Any
// name that may belong to the approver counts: see [identify.Directory.MayBe]. A revoked token or
// certificate does not count, since its owner may still use other credentials.
func (all Aliases) RevocationOf(a Approver) string {
	people, _ := all.peopleOf(a)
	people = append(people, a.Calls()...)
	if a.client != "" {
		people = append(people, a.client)
	}
	names := slices.Clone(people)
	for _, name := range people {
		client := revocable.Name(name).Client()
		names = slices.Concat(names, []string{client}, all.access.Revoked.Renamed[client], all.of(name))
		names = append(names, revocationsOf(all.access.Revoked.People, name)...)
	}
	if a.uid != nil {
		names = append(names, revocable.OfUID(*a.uid).String())
	}
	for _, revoked := range slices.Sorted(maps.Keys(all.access.Revoked.Until)) {
		until := all.access.Revoked.Until[revoked]
		expired := !until.IsZero() && !time.Now().Before(until)
		switch name := revocable.Name(revoked); {
		case expired, name.Kind() == revocable.Token, name.Kind() == revocable.Certificate:
			continue
		case slices.Contains(names, revoked) && !all.access.Revoked.People.SparesNumber(revoked),
			!name.IsCredential() && all.access.Directory.MayBe(a.Operator, revoked),
			recordNames(name, all.access.Revoked.Records[revoked], a.Name):
			return revoked
		}
	}
	return ""
}

// peopleOf returns the CLIENT/PERSON names that the grants' approvers lists map an approver to, and whether
// any list contains the approver.
func (all Aliases) peopleOf(a Approver) (people []string, approves bool) {
	for i := range all.config.Clients {
		c := &all.config.Clients[i]
		for _, g := range c.Grants {
			if g.OnRequest == nil {
				continue
			}
			known, listed := approvers{listed: g.OnRequest.Approvers}.entry(a)
			approves = approves || listed
			for _, person := range known {
				people = append(people, revocable.OfPerson(c.Name, person).String())
			}
		}
	}
	return people, approves
}

// Approves reports whether somebody is an approver of any grant.
func (all Aliases) Approves(a Approver) bool {
	_, approves := all.peopleOf(a)
	return approves
}
