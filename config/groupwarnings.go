package config

import (
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

// groupWarnings returns a warning for each group that its own client passes on to a cluster, and another
// client does not. A person in two groups is only one of the clients there, and would lose the group.
func (c *Configuration) groupWarnings() (w []string) {
	for i := range c.Clients {
		own := &c.Clients[i]
		for _, g := range own.Grants {
			if g.Impersonate.GroupsFrom == nil || g.OnRequest != nil {
				continue
			}
			for _, group := range own.matchedGroups(g.Impersonate.GroupClaim()) {
				if lacking := c.lackingGroup(own, g.Cluster, group); len(lacking) > 0 && g.passesOn(group) {
					w = append(w, fmt.Sprintf("at cluster %s, groupsFrom.allow of client %s lacks the group %q of client %s, so a person who matches both can lose that group's roles: unless that is meant, add it",
						g.Cluster, message.List(lacking), group, own.Name))
				}
				if len(w) == message.MaxListed {
					return w
				}
			}
		}
	}
	return w
}

// matchedGroups returns the groups whose members match the client. claim has the groups of an ID token.
func (c *Client) matchedGroups(claim string) (groups []string) {
	for _, m := range c.Match {
		group := m.UnixGroup
		switch {
		case m.Certificate != nil:
			group = m.Certificate.Organization
		case m.OIDC != nil && m.OIDC.Claim == claim:
			group = m.OIDC.Value
		case m.OIDC != nil && m.OIDC.Claims != nil:
			group = (*m.OIDC.Claims)[claim]
		}
		if group != "" && !slices.Contains(groups, group) {
			groups = append(groups, group)
		}
	}
	return groups
}

// lackingGroup returns the other clients that a client's people may match, and that pass groups on to a
// cluster, but not this one.
func (c *Configuration) lackingGroup(own *Client, cluster, group string) (names []string) {
	lacks := func(g Grant) bool {
		return g.Cluster == cluster && g.OnRequest == nil && g.Impersonate.GroupsFrom != nil && !g.passesOn(group)
	}
	for i := range c.Clients {
		if other := &c.Clients[i]; other != own && slices.ContainsFunc(other.Grants, lacks) && own.mayOverlap(other, c.Issuers) {
			names = append(names, other.Name)
		}
	}
	return names
}

// passesOn reports whether the grant's groupsFrom, which it must have, allows a group.
func (g *Grant) passesOn(group string) bool {
	return slices.ContainsFunc(g.Impersonate.GroupsFrom.Allow, func(pattern string) bool { return wildcard.Match(pattern, group) })
}
