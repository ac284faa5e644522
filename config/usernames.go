package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// nameSpace holds the user names that people get in a cluster, from the names of one authentication method.
// The names of different methods are not compared: Unix users as {person}@example.org are meant to be the people
// with those addresses at an issuer. Validation keeps the people of different issuers and claims apart.
type nameSpace struct {
	cluster string
	method  identify.Method
}

// namingMethods are the methods whose credentials have a person's name.
var namingMethods = []identify.Method{identify.UID, identify.Certificate, identify.OIDC}

// namePattern is the impersonate.user of a client with people, with the client's prefix.
type namePattern struct {
	client string
	parts  []string // the texts before, between and after the places of the person's own name
}

func patternOf(c *Client, g *Grant) namePattern {
	parts := strings.Split(g.Impersonate.User, header.PersonMark)
	for i := range len(parts) - 1 {
		parts[i] += c.People.Prefix
	}
	return namePattern{client: c.Name, parts: parts}
}

func (p namePattern) userOf(name string) string { return strings.Join(p.parts, name) }

// nameIn returns the name of the person who gets the user name, or "" if nobody does.
func (p namePattern) nameIn(user string) string {
	length := len(user)
	for _, part := range p.parts {
		length -= len(part)
	}
	if length <= 0 {
		return ""
	}
	name := user[len(p.parts[0]):][:length/(len(p.parts)-1)]
	if p.userOf(name) != user {
		return ""
	}
	return name
}

// userNames has what the grants of one [nameSpace] impersonate.
type userNames struct {
	fixed    map[string][]*Client     // by user name, the clients that the name is reserved for
	programs map[string][]*Client     // by user name, the clients that have only static tokens
	patterns map[string][]namePattern // the distinct ones, by their first part
	lengths  []int                    // of the keys of patterns
}

func (n *userNames) addPattern(p namePattern) {
	first := p.parts[0]
	if slices.ContainsFunc(n.patterns[first], func(other namePattern) bool { return slices.Equal(other.parts, p.parts) }) {
		return
	}
	n.patterns[first] = append(n.patterns[first], p)
	if !slices.Contains(n.lengths, len(first)) {
		n.lengths = append(n.lengths, len(first))
	}
}

// find returns a pattern that gives the user name to a person whose name is accepted.
func (n *userNames) find(user string, accept func(name string) bool) (_ namePattern, found bool) {
	for _, length := range n.lengths {
		if length > len(user) {
			continue
		}
		for _, p := range n.patterns[user[:length]] {
			if name := p.nameIn(user); name != "" && accept(name) {
				return p, true
			}
		}
	}
	return namePattern{}, false
}

// isTaken reports whether the user name belongs to somebody else than the person with the name. Of several people
// who would get it, it belongs to the one with the most specific pattern, whose own name is the shortest. After a
// tie it belongs to none of them.
func (n *userNames) isTaken(user, name string) bool {
	_, taken := n.find(user, func(other string) bool { return other != name && len(other) <= len(name) })
	return taken
}

// isReserved reports whether the user name is the fixed one of clients of which none is the person's own. withPrograms
// counts the clients that have only static tokens too.
func (n *userNames) isReserved(user string, withPrograms bool, isOwn func(*Client) bool) bool {
	holders := n.fixed[user]
	if withPrograms {
		holders = slices.Concat(holders, n.programs[user])
	}
	return len(holders) > 0 && !slices.ContainsFunc(holders, isOwn)
}

func (c *Client) hasOnlyTokens() bool {
	return !slices.ContainsFunc(c.Match, func(m identify.Match) bool { return m.TokenSHA256 == "" })
}

// isFor reports whether a client without people has a match for the ID tokens of one person. It may have further
// conditions, such as a group for those on call, without which that person is one of another client's people.
func (c *Client) isFor(source nameSource, name string, issuers []identify.IssuerConfig) bool {
	return c.People == nil && slices.ContainsFunc(c.Match, func(match identify.Match) bool {
		m := match.OIDC
		if m == nil || m.Settings(issuers).URL != source.issuer {
			return false
		}
		inClaims := m.Claims != nil && (*m.Claims)[source.claim] == name
		return inClaims || (cmp.Or(m.Claim, "sub") == source.claim && m.Value == name)
	})
}

// userNames indexes the users that the grants impersonate.
func (c *Configuration) userNames() map[nameSpace]*userNames {
	all := make(map[nameSpace]*userNames)
	c.eachImpersonation(func(client *Client, g *Grant, at nameSpace) {
		if !client.namesPeople(g, at.method) {
			return
		}
		if all[at] == nil {
			all[at] = &userNames{
				fixed: make(map[string][]*Client), programs: make(map[string][]*Client), patterns: make(map[string][]namePattern),
			}
		}
		all[at].addPattern(patternOf(client, g))
	})
	c.eachImpersonation(func(client *Client, g *Grant, at nameSpace) {
		names, user := all[at], g.Impersonate.User
		if names == nil || strings.Contains(user, header.PersonMark) {
			return
		}
		// A user that many people share is none of them. A client of one person or program takes precedence for the
		// credentials that it matches, so a person with another credential of the same method is somebody else. With
		// another method, it may be the same person, as it is for kuberelay revoke.
		switch {
		case client.People != nil || client.hasMethod(at.method):
			names.fixed[user] = append(names.fixed[user], client)
		case client.hasOnlyTokens():
			names.programs[user] = append(names.programs[user], client)
		}
	})
	return all
}

// eachImpersonation calls do for each grant that impersonates, and each name space of its cluster.
func (c *Configuration) eachImpersonation(do func(*Client, *Grant, nameSpace)) {
	for i := range c.Clients {
		client := &c.Clients[i]
		for j := range client.Grants {
			g := &client.Grants[j]
			if g.Impersonate.User == "" {
				continue
			}
			for _, method := range namingMethods {
				do(client, g, nameSpace{g.Cluster, method})
			}
		}
	}
}

// namesPeople reports whether the grant derives user names from the names that the method gives to people.
func (c *Client) namesPeople(g *Grant, method identify.Method) bool {
	return c.People != nil && strings.Contains(g.Impersonate.User, header.PersonMark) && c.hasMethod(method)
}

// UserNameCheck returns a function that returns an error if a person may not get a user name from {person} in a
// cluster, because that name is somebody else's. The function is safe for concurrent use.
func (c *Configuration) UserNameCheck() func(who *identify.Identity, cluster, user string) error {
	all := c.userNames()
	teams := make(map[string]*Client) // the clients with people, by name
	for i := range c.Clients {
		if c.Clients[i].People != nil {
			teams[c.Clients[i].Name] = &c.Clients[i]
		}
	}
	return func(who *identify.Identity, cluster, user string) error {
		team := teams[who.Client]
		if team == nil {
			return nil
		}
		name := strings.TrimPrefix(who.Person, team.People.Prefix)
		for _, method := range namingMethods {
			names := all[nameSpace{cluster, method}]
			if names == nil || !who.NamedBy(method) {
				continue
			}
			isOwn := func(other *Client) bool {
				return method == identify.OIDC && other.isFor(team.nameSource(c.Issuers), name, c.Issuers)
			}
			// The issuer, or the person, has chosen such a name without regard to the cluster's users. In contrast, a token
			// whose user is an address, an account's name or a name with the people's prefix is that person's own.
			isForeignName := method == identify.OIDC && user == name && team.People.Claim != "email"
			if names.isReserved(user, isForeignName, isOwn) {
				return &message.AdviceError{
					Problem: fmt.Sprintf("the user name %q is reserved for another client", shorten(user)),
					Advice:  "ask an administrator to give that client another user, or to name you in its match",
				}
			}
			if names.isTaken(user, name) {
				return &message.AdviceError{
					Problem: fmt.Sprintf("the user name %q is reserved for somebody else in the cluster", shorten(user)),
					Advice:  "ask an administrator to choose a people.prefix with which no other user name begins",
				}
			}
		}
		return nil
	}
}

// userNameWarnings names the clients that refuse some people, because their user names also fit a more
// specific pattern. It is no error, since another prefix renames all of a client's people.
func (c *Configuration) userNameWarnings() []string {
	const anyName, most = "NAME", 10
	all := c.userNames()
	var warnings []string
	seen := make(map[string]bool) // by the client whose people are refused
	c.eachImpersonation(func(client *Client, g *Grant, at nameSpace) {
		if !client.namesPeople(g, at.method) || len(warnings) == most {
			return
		}
		user := patternOf(client, g).userOf(anyName)
		wide, found := all[at].find(user, func(name string) bool { return name != anyName })
		if !found || seen[wide.client] {
			return
		}
		seen[wide.client] = true
		warnings = append(warnings, fmt.Sprintf("client %s refuses people with names such as %q at cluster %s, because the user name %q "+
			"belongs to client %s: choose prefixes of which none begins with another",
			wide.client, wide.nameIn(user), at.cluster, user, client.Name))
	})
	return warnings
}
