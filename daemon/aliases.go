package daemon

import (
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/proxy"
)

// aliases knows under which other names a client, a person or an approver can be revoked.
type aliases struct {
	config *config.Configuration
	access *proxy.Access
	kept   []decision.Presented
}

func (s *decisions) aliases() aliases {
	return aliases{s.daemon.current.Load().config, s.daemon.access.Load(), s.store.Snapshot().Presented}
}

// of returns the names of the evidence that a client or person is configured with or has
// presented, and the other names that this evidence gives them.
func (all aliases) of(name string) []string {
	names := slices.Clone(all.access.Presented(name))
	for _, p := range all.kept {
		if p.Client == name {
			names = append(names, p.Name)
		}
	}
	client, _, _ := strings.Cut(name, "/")
	c := clientOf(all.config, client)
	if c == nil {
		return names
	}
	bySubject := func(claim string) bool { return claim == "" || claim == "sub" }
	for _, m := range c.Match {
		subject := ""
		switch {
		case m.TokenSHA256 != "":
			names = append(names, "token:"+m.TokenSHA256[:8])
		case m.OIDC == nil:
		case c.People != nil && bySubject(c.People.Claim):
			subject = all.access.Directory.Unprefixed(name)
		case c.People == nil && bySubject(m.OIDC.Claim) && m.OIDC.Value != "":
			subject = m.OIDC.Value
		case c.People == nil && m.OIDC.Claims != nil:
			subject = (*m.OIDC.Claims)["sub"]
		}
		if subject != "" {
			names = append(names, identify.NameOfSubject(m.OIDC.Settings(all.config.Issuers).URL, subject))
		}
	}
	return names
}

// concerns reports whether the revocation of a name is about a client or person.
func (all aliases) concerns(revoked, name string) bool {
	uid, user := identify.UIDOf(revoked)
	return slices.Contains(all.of(name), revoked) || user && slices.Contains(all.access.Directory.NamesOfUser(uid), name)
}

// revocationOf returns the name under which an approver or operator is revoked; "" if they are
// not. In doubt they are: see [identify.Directory.MayBe]. A lost token or certificate does not
// count, since its owner goes on with another.
func (all aliases) revocationOf(a approver) string {
	people := append(all.peopleOf(a), a.Calls()...)
	if a.client != "" {
		people = append(people, a.client)
	}
	names := slices.Clone(people)
	for _, name := range people {
		client, _, _ := strings.Cut(name, "/")
		names = append(append(names, client), all.of(name)...)
	}
	if a.uid != nil {
		names = append(names, "uid:"+strconv.FormatUint(uint64(*a.uid), 10))
	}
	for _, revoked := range slices.Sorted(maps.Keys(all.access.Revoked)) {
		until := all.access.Revoked[revoked]
		switch {
		case !until.IsZero() && !time.Now().Before(until), strings.HasPrefix(revoked, "token:"), strings.HasPrefix(revoked, "certificate:"):
		case slices.Contains(names, revoked), !identify.IsEvidence(revoked) && all.access.Directory.MayBe(a.Operator, revoked):
			return revoked
		}
	}
	return ""
}

// peopleOf returns who somebody is according to all lists of approvers, as CLIENT/PERSON.
func (all aliases) peopleOf(a approver) (people []string) {
	for i := range all.config.Clients {
		c := &all.config.Clients[i]
		for _, g := range c.Grants {
			if g.OnRequest == nil {
				continue
			}
			known, _ := approvers{listed: g.OnRequest.Approvers}.entry(a)
			for _, person := range known {
				people = append(people, c.Name+"/"+person)
			}
		}
	}
	return people
}
