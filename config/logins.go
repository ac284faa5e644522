package config

import (
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
)

// Login is a pair of an OIDC issuer and an audience (client ID) that some client matches on.
type Login struct {
	identify.IssuerConfig
	// Scopes are the sorted scopes to request, so that ID tokens have the claims that the clients need.
	Scopes []string
	// People is true if one of those clients sets people.
	People bool
}

// Logins returns each pair of an issuer and an audience once, in the order of the clients.
func (c *Configuration) Logins() (all []Login) {
	for i := range c.Clients {
		client := &c.Clients[i]
		for _, m := range client.Match {
			if m.OIDC == nil {
				continue
			}
			settings := m.OIDC.Settings(c.Issuers)
			n := slices.IndexFunc(all, func(l Login) bool {
				return l.Name == settings.Name && l.URL == settings.URL && l.Audience == settings.Audience
			})
			if n < 0 {
				n = len(all)
				all = append(all, Login{IssuerConfig: settings})
			}
			all[n].Scopes = append(all[n].Scopes, client.scopes(m.OIDC.ClaimNames()...)...)
			all[n].People = all[n].People || client.People != nil
		}
	}
	for i := range all {
		all[i].Scopes = slices.Compact(slices.Sorted(slices.Values(all[i].Scopes)))
	}
	return all
}

// scopes returns the scopes to request for the given claims, and for the claims in the client's people
// and groupsFrom (OpenID Connect Core 1.0 §5.4). The scope groups is not standard, but many issuers
// have it.
func (c *Client) scopes(claims ...string) (scopes []string) {
	if c.People != nil {
		claims = append(claims, c.People.Claim)
	}
	for _, g := range c.Grants {
		if g.Impersonate.GroupsFrom != nil {
			claims = append(claims, g.Impersonate.GroupClaim())
		}
	}
	for _, claim := range claims {
		switch claim {
		case "email", "groups":
			scopes = append(scopes, claim)
		case "preferred_username", "name", "nickname", "given_name", "family_name", "oid", "upn": // the last two are Entra ID's
			scopes = append(scopes, "profile")
		case "federated_claims.connector_id", "federated_claims.user_id": // Dex's
			scopes = append(scopes, "federated:id")
		}
	}
	return scopes
}
