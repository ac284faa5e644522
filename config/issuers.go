package config

import (
	"cmp"
	"fmt"
	"path/filepath"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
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

// checkIssuerFiles checks the CA files of the issuers, including those that a match gives by URL.
func (c *Configuration) checkIssuerFiles(p *problems) {
	usable := make(map[string]bool) // many matches may name one file
	check := func(field string, issuer identify.IssuerConfig) {
		if !filepath.IsAbs(issuer.CAFile) || usable[issuer.CAFile] {
			return // checkPaths reports a relative path
		}
		_, _, err := pemcert.ReadIssuerCA(issuer.CAFile)
		usable[issuer.CAFile] = err == nil
		var found problems
		found.add(field, err)
		p.addOfPart("issuer "+cmp.Or(issuer.Name, issuer.URL), issuer, found)
	}
	for i := range c.Issuers {
		check(fmt.Sprintf("issuers[%d].caFile", i), c.Issuers[i])
	}
	for i := range c.Clients {
		for j, m := range c.Clients[i].Match {
			if m.OIDC != nil && m.OIDC.CAFile != "" {
				check(fmt.Sprintf("clients[%d].match[%d].oidc.caFile", i, j), m.OIDC.Settings(nil))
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
