package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
)

// userTemplate describes the Kubernetes user names of one client's people in one cluster: before + the
// value of the issuer's claim + after.
type userTemplate struct {
	client        int // the index in [Configuration.Clients]
	cluster       string
	source        nameSource
	before, after string
}

// nameSource is the claim of an issuer that names people. From one source, different people get different names.
type nameSource struct{ issuer, claim string }

// validatePeople refuses clients whose people could get the same user name in a cluster. For example,
// ann@example.org may be a different person at each issuer, and a self-chosen name may begin with
// another client's prefix.
func (c *Configuration) validatePeople(p *problems) {
	earlier := map[string]templatesBySource{} // by cluster
	for i := range c.Clients {
		for _, n := range c.Clients[i].userTemplates(i, c.Issuers) {
			if others := earlier[n.cluster].collidingClients(n); len(others) > 0 {
				p.add(fmt.Sprintf("clients[%d].people.prefix", i),
					fmt.Errorf("%q: client %q also has people whom an issuer names, by another claim or another issuer, "+
						"and at cluster %q two persons could have one name: choose prefixes of which none begins with the other",
						c.Clients[i].People.Prefix, c.Clients[slices.Min(others)].Name, n.cluster))
				return
			}
			if earlier[n.cluster] == nil {
				earlier[n.cluster] = templatesBySource{}
			}
			earlier[n.cluster].add(n)
		}
	}
}

// templatesBySource holds the templates of one cluster.
type templatesBySource map[nameSource][]userTemplate

// add skips a template that repeats the last one of its source, as those of most teams do.
func (t templatesBySource) add(n userTemplate) {
	all := t[n.source]
	if last := len(all) - 1; last < 0 || all[last].before != n.before || all[last].after != n.after {
		t[n.source] = append(all, n)
	}
}

// collidingClients returns the clients whose templates could give another person a user name of n.
func (t templatesBySource) collidingClients(n userTemplate) (clients []int) {
	for source, others := range t {
		if source == n.source {
			continue
		}
		for _, other := range others {
			if n.mayGiveSameName(other) {
				clients = append(clients, other.client)
			}
		}
	}
	return clients
}

// nameSource returns where the ID tokens of a client's people have their names.
func (c *Client) nameSource(issuers []identify.IssuerConfig) nameSource {
	source := nameSource{claim: cmp.Or(c.People.Claim, "sub")}
	for i := range c.Match {
		if c.Match[i].OIDC != nil {
			source.issuer = c.Match[i].OIDC.Settings(issuers).URL // all of the client's matches have the same issuer
		}
	}
	return source
}

// userTemplates returns a template for each grant that derives the impersonated user from an OIDC claim.
func (c *Client) userTemplates(index int, issuers []identify.IssuerConfig) (all []userTemplate) {
	if c.People == nil {
		return nil
	}
	n := userTemplate{client: index, source: c.nameSource(issuers)}
	for i := range c.Grants {
		var named bool
		n.cluster = c.Grants[i].Cluster
		n.before, n.after, named = strings.Cut(c.Grants[i].Impersonate.User, header.PersonMark)
		n.before += c.People.Prefix
		if named && n.source.issuer != "" {
			all = append(all, n)
		}
	}
	return all
}

// mayGiveSameName reports whether the two templates could result in the same user name.
func (n userTemplate) mayGiveSameName(other userTemplate) bool {
	begins := strings.HasPrefix(n.before, other.before) || strings.HasPrefix(other.before, n.before)
	ends := strings.HasSuffix(n.after, other.after) || strings.HasSuffix(other.after, n.after)
	return begins && ends
}
