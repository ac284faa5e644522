package grant

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// check returns why somebody may not approve a request. An approver has to be listed, because only
// the list says under which names the approver calls as a client, and none of those names may be
// the requester's.
func (all approvers) check(a Approver, g *Grant) error {
	known, listed := all.entry(a)
	if !listed {
		return &admin.InvalidError{Err: fmt.Errorf("%s may not approve request %s: the approvers of policy %s for %s are %s",
			a, g.ID, g.Policy, g.Client, strings.Join(slices.Sorted(maps.Keys(all.listed)), ", "))}
	}
	a.Known = known
	if all.directory.MayBe(a.Operator, g.Client) {
		return &admin.InvalidError{Err: fmt.Errorf("request %s of %s is your own, %s: another approver has to approve it",
			g.ID, g.Client, a)}
	}
	return nil
}

// same reports whether two approvers may be one person, whose name can differ between hosts, between the
// control socket and a listener, and between kinds of credentials. Two users remain different people even
// if both can authenticate as a third client, such as their group's client.
func (all approvers) same(one, other Approver) bool {
	is := func(a, b Approver) bool {
		names := all.aliases(b.String())
		return slices.ContainsFunc(slices.Concat(all.aliases(a.String()), a.Calls()), func(name string) bool {
			return slices.Contains(names, all.person(name))
		})
	}
	return is(one, other) || is(other, one)
}

// aliases returns an approver's name, the names in the credentials of the client that has this name, and the
// approver's names among the people of the requesting client, each reduced by [approvers.person].
func (all approvers) aliases(approver string) []string {
	own := all.person(approver)
	names := []string{own}
	if c := all.clients.Client(approver); c != nil && c.People == nil {
		for _, m := range c.Match {
			if name := nameIn(m); name != "" {
				names = append(names, all.person(name))
			}
		}
	}
	for listed, known := range all.listed {
		if all.person(strings.TrimPrefix(listed, config.ClientApprover)) != own {
			continue
		}
		for _, name := range known {
			names = append(names, all.person(revocable.OfPerson(all.of, name).String()))
		}
	}
	return names
}

// nameIn returns the owner's name in the credential that a match describes, or "" if there is none.
func nameIn(m identify.Match) string {
	switch {
	case m.Certificate != nil:
		return m.Certificate.CommonName
	case m.OIDC == nil:
		return m.UnixUser
	case m.OIDC.Value != "" && slices.Contains([]string{"", "sub", "email"}, m.OIDC.Claim):
		return m.OIDC.Value
	case m.OIDC.Claims != nil:
		return cmp.Or((*m.OIDC.Claims)["email"], (*m.OIDC.Claims)["sub"])
	}
	return ""
}

// person normalizes a name, so that all its spellings are equal, including the shortened form from
// [Approver.recorded].
func (all approvers) person(name string) string {
	name = wire.Cut(identify.Unqualified(all.directory.Unprefixed(name)), maxOperator)
	return strings.ToLower(strings.ReplaceAll(name, ",", ";"))
}
