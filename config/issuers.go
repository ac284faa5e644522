package config

import (
	"fmt"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// validateIssuers checks what package identify does not: the issuers' names, and the grants' group claims.
func (c *Configuration) validateIssuers(p *problems) {
	names := make([]string, len(c.Issuers))
	for i := range c.Issuers {
		names[i] = c.Issuers[i].Name
	}
	p.addNames("issuer", "issuers", names)
	for i := range c.Clients {
		for j := range c.Clients[i].Grants {
			if as := &c.Clients[i].Grants[j].Impersonate; as.GroupsFrom != nil {
				p.add(fmt.Sprintf("clients[%d].grants[%d].impersonate.groupsFrom.claim", i, j),
					identify.CheckClaim(as.GroupClaim()))
			}
		}
	}
}

// issuerWarnings returns the warnings about OpenID Connect matches, and about issuers that no
// match names.
func (c *Configuration) issuerWarnings() (w []string) {
	const most = 10
	for _, client := range c.Identities() {
		w = append(w, client.Warnings()...)
		w = append(w, client.ClaimWarnings(c.Issuers)...)
	}
	if rest := len(w) - most; rest > 0 {
		w = append(w[:most], fmt.Sprintf("there are %d more warnings about oidc matches", rest))
	}
	used := map[string]bool{}
	for i := range c.Clients {
		for _, m := range c.Clients[i].Match {
			if m.OIDC != nil {
				used[m.OIDC.Issuer] = true
			}
		}
	}
	for i := range c.Issuers {
		if name := c.Issuers[i].Name; !used[name] {
			w = append(w, fmt.Sprintf("issuer %q is not used: its settings only apply to matches with issuer: %s", name, name))
		}
	}
	return w
}
