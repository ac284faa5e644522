package config

import (
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

// groupWarnings warns about each group that one client matches on and passes to a cluster, but an
// overlapping client does not pass on. A person who matches both is treated as only one of the
// clients, and could lose the group.
func (c *Configuration) groupWarnings() (w []string) {
	lists := c.allowLists()
	for i := range c.Clients {
		own := &c.Clients[i]
		for _, g := range own.Grants {
			if g.Impersonate.GroupsFrom == nil || g.OnRequest != nil {
				continue
			}
			for _, group := range own.matchedGroups(g.Impersonate.GroupClaim()) {
				if !g.passesOn(group) {
					continue
				}
				if lacking := c.lackingGroup(own, lists[g.Cluster], group); len(lacking) > 0 {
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

// matchedGroups returns the groups whose members match the client. claim is the ID token claim that
// lists groups.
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

// allowList is a value of groupsFrom.allow at one cluster.
type allowList struct {
	grant   *Grant // one of the grants that have it
	clients []int  // the indexes of all clients that have it
}

// allowLists returns the different lists of the permanent grants, by cluster.
func (c *Configuration) allowLists() map[string][]*allowList {
	byCluster := map[string][]*allowList{}
	known := map[[2]string]*allowList{}
	for i := range c.Clients {
		for j := range c.Clients[i].Grants {
			g := &c.Clients[i].Grants[j]
			if g.Impersonate.GroupsFrom == nil || g.OnRequest != nil {
				continue
			}
			key := [2]string{g.Cluster, fmt.Sprintf("%q", g.Impersonate.GroupsFrom.Allow)}
			list := known[key]
			if list == nil {
				list = &allowList{grant: g}
				known[key] = list
				byCluster[g.Cluster] = append(byCluster[g.Cluster], list)
			}
			list.clients = append(list.clients, i)
		}
	}
	return byCluster
}

// lackingGroup returns the clients that overlap with own, and whose list does not allow group.
func (c *Configuration) lackingGroup(own *Client, lists []*allowList, group string) (names []string) {
	var lacking []int
	for _, list := range lists {
		if !list.grant.passesOn(group) {
			lacking = append(lacking, list.clients...)
		}
	}
	slices.Sort(lacking)
	for _, i := range slices.Compact(lacking) {
		if other := &c.Clients[i]; other != own && own.mayOverlap(other, c.Issuers) {
			names = append(names, other.Name)
		}
	}
	return names
}

// passesOn reports whether the grant's groupsFrom allows a group. GroupsFrom must not be nil.
func (g *Grant) passesOn(group string) bool {
	return slices.ContainsFunc(g.Impersonate.GroupsFrom.Allow, func(pattern string) bool {
		return wildcard.Match(pattern, group)
	})
}
