package config

import (
	"fmt"
	"strings"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
)

// namer is how the people of one client are named at a cluster: what an issuer says, between
// two texts.
type namer struct {
	client, cluster string
	issuer, claim   string
	before, after   string
}

// validatePeople refuses clients whose people could take each other's names at a cluster: as
// one issuer's ann@example.org is another person than another's, and as a name that people
// choose themselves may begin with the prefix of others.
func (c *Configuration) validatePeople(p *problems) {
	var all []namer
	for i := range c.Clients {
		for _, n := range c.Clients[i].namers(c.Issuers) {
			for _, other := range all {
				if n.mayNameAlike(other) {
					p.add(fmt.Sprintf("clients[%d].people.prefix", i), fmt.Errorf("%q: client %q also has people whom an issuer names, by another claim or another issuer, "+
						"and at cluster %q two persons could have one name: choose prefixes of which none begins with the other", c.Clients[i].People.Prefix, other.client, n.cluster))
					return
				}
			}
			all = append(all, n)
		}
	}
}

// namers returns how an issuer names the client's people, for each cluster.
func (c *Client) namers(issuers []identify.IssuerConfig) (all []namer) {
	if c.People == nil {
		return nil
	}
	n := namer{client: c.Name, claim: c.People.Claim}
	if n.claim == "" {
		n.claim = "sub"
	}
	for i := range c.Match {
		if c.Match[i].OIDC != nil {
			n.issuer = c.Match[i].OIDC.Settings(issuers).URL // it is the same in all
		}
	}
	for i := range c.Grants {
		var named bool
		n.cluster = c.Grants[i].Cluster
		n.before, n.after, named = strings.Cut(c.Grants[i].Impersonate.User, header.PersonMark)
		if n.before += c.People.Prefix; named && n.issuer != "" {
			all = append(all, n)
		}
	}
	return all
}

// mayNameAlike reports whether two persons could get one name.
func (n namer) mayNameAlike(other namer) bool {
	begins := strings.HasPrefix(n.before, other.before) || strings.HasPrefix(other.before, n.before)
	ends := strings.HasSuffix(n.after, other.after) || strings.HasSuffix(other.after, n.after)
	return n.cluster == other.cluster && (n.issuer != other.issuer || n.claim != other.claim) && begins && ends
}
