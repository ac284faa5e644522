package config

import (
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
)

// userTemplate describes the Kubernetes user names of one client's people in one cluster: before + the
// value of the issuer's claim + after.
type userTemplate struct {
	client, cluster string
	issuer, claim   string
	before, after   string
}

// validatePeople refuses clients whose people could get the same user name in a cluster. For example,
// ann@example.org may be a different person at each issuer, and a self-chosen name may begin with
// another client's prefix.
func (c *Configuration) validatePeople(p *problems) {
	var all []userTemplate
	for i := range c.Clients {
		for _, n := range c.Clients[i].userTemplates(c.Issuers) {
			for _, other := range all {
				if n.mayCollide(other) {
					p.add(fmt.Sprintf("clients[%d].people.prefix", i),
						fmt.Errorf("%q: client %q also has people whom an issuer names, by another claim or another issuer, "+
							"and at cluster %q two persons could have one name: choose prefixes of which none begins with the other", c.Clients[i].People.Prefix, other.client, n.cluster))
					return
				}
			}
			all = append(all, n)
		}
	}
}

// userTemplates returns a template for each grant that derives the impersonated user from an OIDC claim.
func (c *Client) userTemplates(issuers []identify.IssuerConfig) (all []userTemplate) {
	if c.People == nil {
		return nil
	}
	n := userTemplate{client: c.Name, claim: c.People.Claim}
	if n.claim == "" {
		n.claim = "sub"
	}
	for i := range c.Match {
		if c.Match[i].OIDC != nil {
			n.issuer = c.Match[i].OIDC.Settings(issuers).URL // all of the client's matches have the same issuer
		}
	}
	for i := range c.Grants {
		var named bool
		n.cluster = c.Grants[i].Cluster
		n.before, n.after, named = strings.Cut(c.Grants[i].Impersonate.User, header.PersonMark)
		n.before += c.People.Prefix
		if named && n.issuer != "" {
			all = append(all, n)
		}
	}
	return all
}

// mayCollide reports whether the two templates could give different people the same user name.
func (n userTemplate) mayCollide(other userTemplate) bool {
	begins := strings.HasPrefix(n.before, other.before) || strings.HasPrefix(other.before, n.before)
	ends := strings.HasSuffix(n.after, other.after) || strings.HasSuffix(other.after, n.after)
	return n.cluster == other.cluster && (n.issuer != other.issuer || n.claim != other.claim) && begins && ends
}
