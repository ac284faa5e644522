package enforce

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

// clientChanges relates the clients of the next configuration to those of the previous one.
type clientChanges struct {
	next    *config.Configuration
	byName  map[string]*config.Client   // the previous clients
	byMatch map[matchKey]*config.Client // the previous clients
	// renamed has, by a previous client's name, the added clients that have one of its matches. A client
	// that keeps a match under its old name was not renamed.
	renamed map[string][]*config.Client
}

func compareClients(before, next *config.Configuration) *clientChanges {
	changes := &clientChanges{
		next: next, byName: make(map[string]*config.Client),
		byMatch: make(map[matchKey]*config.Client), renamed: make(map[string][]*config.Client),
	}
	for i := range before.Clients {
		c := &before.Clients[i]
		changes.byName[c.Name] = c
		for _, m := range c.Match {
			changes.byMatch[keyOf(m, before.Issuers)] = c
			// A match also stays the same if only the settings of its issuer change.
			if key := keyOf(m, next.Issuers); changes.byMatch[key] == nil {
				changes.byMatch[key] = c
			}
		}
	}
	kept := make(map[string]bool)
	for i := range next.Clients {
		c := &next.Clients[i]
		for _, m := range c.Match {
			switch old := changes.previousClient(m); {
			case old == nil:
			case old.Name == c.Name:
				kept[c.Name] = true
			case changes.byName[c.Name] == nil && !slices.Contains(changes.renamed[old.Name], c):
				changes.renamed[old.Name] = append(changes.renamed[old.Name], c)
			}
		}
	}
	maps.DeleteFunc(changes.renamed, func(name string, _ []*config.Client) bool { return kept[name] })
	return changes
}

// previousClient returns the client that had a match of the next configuration, or nil if the match is new.
func (changes *clientChanges) previousClient(m identify.Match) *config.Client {
	return changes.byMatch[keyOf(m, changes.next.Issuers)]
}

// existed reports whether the previous configuration has a client.
func (changes *clientChanges) existed(client string) bool { return changes.byName[client] != nil }

// newNames returns the names under which a revoked client has to be revoked too.
func (changes *clientChanges) newNames(client string) (names []string) {
	for _, c := range changes.renamed[client] {
		// One person's revocation must not refuse a whole group that the person has joined.
		becameGroup := c.People != nil && changes.byName[client].People == nil
		if !becameGroup && !changes.joinedOthers(client, c) {
			names = append(names, c.Name)
		}
	}
	return names
}

// joinedOthers reports whether a client is still configured, and the added client that has its former match
// has other matches too. That is a move rather than a rename.
func (changes *clientChanges) joinedOthers(client string, added *config.Client) bool {
	stays := slices.ContainsFunc(changes.next.Clients, func(c config.Client) bool { return c.Name == client })
	return stays && slices.ContainsFunc(added.Match, func(m identify.Match) bool {
		return changes.previousClient(m) != changes.byName[client]
	})
}

// matchKey says whom a match selects. It omits settings such as expires, and does not depend on how the
// match refers to an issuer or a claim.
type matchKey struct {
	uid, user, group, token            string
	certificate                        identify.CertificateMatch
	issuer, audience, claims, patterns string
}

func keyOf(m identify.Match, issuers []identify.IssuerConfig) matchKey {
	switch {
	case m.UID != nil:
		return matchKey{uid: fmt.Sprint(*m.UID)}
	case m.Certificate != nil:
		return matchKey{certificate: *m.Certificate}
	case m.OIDC == nil:
		return matchKey{user: m.UnixUser, group: m.UnixGroup, token: m.TokenSHA256}
	}
	claims := conditions(m.OIDC.Claims)
	if m.OIDC.Value != "" {
		claims = append(claims, condition(cmp.Or(m.OIDC.Claim, "sub"), m.OIDC.Value))
		slices.Sort(claims)
	}
	issuer := m.OIDC.Settings(issuers)
	return matchKey{
		issuer: issuer.URL, audience: issuer.Audience,
		claims: fmt.Sprint(claims), patterns: fmt.Sprint(conditions(m.OIDC.Patterns)),
	}
}

func conditions(values *identify.ClaimValues) (sorted []string) {
	if values == nil {
		return nil
	}
	for claim, value := range *values {
		sorted = append(sorted, condition(claim, value))
	}
	slices.Sort(sorted)
	return sorted
}

func condition(claim, value string) string { return fmt.Sprintf("%q=%q", claim, value) }
