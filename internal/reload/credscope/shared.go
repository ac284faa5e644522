// Package credscope decides whom a broken credential or file affects, and so whether a daemon starts or reloads
// without it.
package credscope

import (
	"cmp"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

// Shared returns the set of credentials on which more than one person or program may depend: those of several
// clients, of a client that admits several people, and those that request another token.
func Shared(cfg *config.Configuration) map[string]bool {
	shared := make(map[string]bool)
	for i := range cfg.Credentials {
		if token := cfg.Credentials[i].ServiceAccountToken; token != nil {
			shared[token.Credential] = true
		}
	}
	usedBy := make(map[string]*config.Client)
	for i := range cfg.Clients {
		client := &cfg.Clients[i]
		several := admitsSeveral(client, cfg.Issuers)
		for j := range client.Grants {
			name := client.Grants[j].Credential
			usedByAnother := usedBy[name] != nil && usedBy[name] != client
			if several || usedByAnother {
				shared[name] = true
			}
			usedBy[name] = client
		}
	}
	return shared
}

func admitsSeveral(c *config.Client, issuers []identify.IssuerConfig) bool {
	return c.People != nil || slices.ContainsFunc(c.Match, func(m identify.Match) bool {
		switch {
		case m.Certificate != nil:
			return m.Certificate.Organization != ""
		case m.OIDC != nil:
			return !namesOnePerson(m.OIDC, issuers)
		}
		return m.UnixGroup != ""
	})
}

// namesOnePerson reports whether a match requires an exact value of a claim that is unique to each person.
func namesOnePerson(m *identify.OIDCMatch, issuers []identify.IssuerConfig) bool {
	unique := append([]string{"sub", "email"}, m.Settings(issuers).ManagedClaims...)
	if m.Value != "" && slices.Contains(unique, cmp.Or(m.Claim, "sub")) {
		return true
	}
	return m.Claims != nil && slices.ContainsFunc(unique, func(claim string) bool { return (*m.Claims)[claim] != "" })
}
