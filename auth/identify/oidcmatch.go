package identify

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/pemcert"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/wildcard"
)

// named reports whether the match refers to an issuer by its name, which has no colon.
func (m *OIDCMatch) named() bool { return m.Issuer != "" && !strings.Contains(m.Issuer, ":") }

// Settings returns the issuer's settings for the match. If the match names an issuer, they are that
// issuer's, with the match's own audience if it has one. If the match gives a URL, they come from
// the match itself. The URL of the result is empty if no issuer has the name.
func (m *OIDCMatch) Settings(issuers []IssuerConfig) (settings IssuerConfig) {
	if !m.named() {
		return IssuerConfig{URL: m.Issuer, CAFile: m.CAFile, Audience: m.Audience}
	}
	if n := slices.IndexFunc(issuers, func(i IssuerConfig) bool { return i.Name == m.Issuer }); n >= 0 {
		settings = issuers[n]
	}
	settings.Audience = cmp.Or(m.Audience, settings.Audience)
	return settings
}

// ClaimNames returns the names of the claims that the match reads.
func (m *OIDCMatch) ClaimNames() (names []string) {
	for _, c := range m.conditions() {
		names = append(names, c.claim)
	}
	return names
}

func (m *OIDCMatch) conditions() (all []condition) {
	claims := m.Claims.sortedNames()
	patterns := m.Patterns.sortedNames()
	if m.Claim != "" || m.Value != "" || len(claims)+len(patterns) == 0 {
		all = append(all, condition{claim: cmp.Or(m.Claim, "sub"), value: m.Value, field: "oidc.value"})
	}
	for _, name := range claims {
		all = append(all, condition{claim: name, value: (*m.Claims)[name], field: "oidc.claims" + pathSegment(name)})
	}
	for _, name := range patterns {
		value := (*m.Patterns)[name]
		all = append(all, condition{
			claim: name, value: value, pattern: strings.Contains(value, "*"), field: "oidc.patterns" + pathSegment(name),
		})
	}
	return all
}

// pathSegment formats a map key as a part of a field's path.
func pathSegment(key string) string {
	if key == "" || strings.Trim(strings.ToLower(key), "abcdefghijklmnopqrstuvwxyz0123456789-_") != "" {
		return fmt.Sprintf("[%q]", key)
	}
	return "." + key
}

const enterAudience = "is empty: enter kuberelay's client ID at the issuer, which is in its tokens' aud"

// issuer checks the issuer with index n.
func (b *builder) issuer(n int) {
	i := &b.issuers[n]
	problem := func(field string, err error) {
		if err != nil {
			path := fmt.Sprintf("issuers[%d].%s", n, field)
			b.problems = append(b.problems, &message.FieldError{Field: path, Err: err})
			b.unusable[i.Name] = true
		}
	}
	problem("url", checkIssuer(i.URL))
	problem("caFile", b.checkCAFile(i.CAFile))
	first := slices.IndexFunc(b.issuers, func(other IssuerConfig) bool { return other.URL == i.URL })
	if b.issuers[first].CAFile != i.CAFile {
		problem("caFile", fmt.Errorf("is %q here and %q for the same URL in issuers[%d]: an issuer has only one",
			i.CAFile, b.issuers[first].CAFile, first))
	}
	if i.Audience == "" {
		problem("audience", errors.New(enterAudience))
	}
	for m, pattern := range i.AuthorizedParties {
		problem(fmt.Sprintf("authorizedParties[%d]", m), wildcard.Check(pattern))
	}
	for m, name := range i.ManagedClaims {
		problem(fmt.Sprintf("managedClaims[%d]", m), CheckClaim(name))
	}
}

func (b *builder) checkCAFile(path string) error {
	if b.awaitCAFiles {
		return nil
	}
	_, _, err := pemcert.ReadIssuerCA(path)
	return err
}

func (b *builder) oidc(at owner, client string, m *OIDCMatch) {
	before := len(b.problems)
	r := &rule{client: client, index: at.match, settings: m.Settings(b.issuers), conditions: m.conditions(), lists: m.List}
	issuer := r.settings.URL
	caFile := r.settings.CAFile
	b.issuerOf(at, m, &r.settings)
	b.conditions(at, m, r.conditions)
	if other := b.peopleIssuers[client]; b.d.people[client] != nil && other != "" && issuer != "" && other != issuer {
		b.problem(at, "oidc.issuer", "is another issuer than in the client's other matches, and both may know a person of one name: add a client with another prefix for %s", m.Issuer)
	}
	b.peopleIssuers[client] = issuer
	if len(b.problems) == before && m.strict() {
		for _, o := range r.objections(b.d.people[client]) {
			b.problem(at, o.field, "%s", o.text)
		}
	}
	if len(b.problems) > before || b.unusable[m.Issuer] {
		return
	}
	known := b.d.issuers[issuer]
	if known == nil {
		if err := b.checkCAFile(caFile); err != nil {
			b.problem(at, "oidc.caFile", "%w", err)
			return
		}
		opened := b.d.oidc.open(issuer, caFile)
		known = newRules(opened, fmt.Sprintf("clients[%d].match[%d] (client %q)", at.client, at.match, client))
		b.d.issuers[issuer] = known
	}
	if known.issuer.caFile != caFile {
		b.problem(at, "oidc.caFile", "is %q here and %q for the same issuer in %s: an issuer has only one",
			caFile, known.issuer.caFile, known.first)
		return
	}
	b.claim(at, r.conditions[0].field, claimKey{issuer, r.settings.Audience, allOf(r.conditions)}, true)
	r.refused = m.Refused || r.checkOwner() != nil
	known.add(r)
}

// issuerOf checks what a match says about its issuer.
func (b *builder) issuerOf(at owner, m *OIDCMatch, settings *IssuerConfig) {
	switch {
	case !m.named():
		if err := checkIssuer(m.Issuer); err != nil {
			b.problem(at, "oidc.issuer", "%w", err)
		}
		if m.Audience == "" {
			b.problem(at, "oidc.audience", enterAudience)
		}
	case settings.Name == "":
		names := make([]string, len(b.issuers))
		for n := range b.issuers {
			names[n] = b.issuers[n].Name
		}
		b.problem(at, "oidc.issuer", "there is no issuer %.80q: name one of issuers (%s), add it there, or enter a URL that begins with https://",
			m.Issuer, cmp.Or(message.List(names), "there are none"))
	case m.CAFile != "":
		b.problem(at, "oidc.caFile", "is only for an issuer that is given by its URL: move it to issuer %q", m.Issuer)
	}
}

// conditions checks a match's conditions on claims.
func (b *builder) conditions(at owner, m *OIDCMatch, all []condition) {
	for _, c := range all {
		switch err := CheckClaim(c.claim); {
		case err != nil && c.field == "oidc.value":
			b.problem(at, "oidc.claim", "%w", err)
		case err != nil:
			b.problem(at, c.field, "%w", err)
		case c.value == "" && len(all) == 1 && m.Claim == "" && c.field == "oidc.value":
			b.problem(at, c.field, "is empty: say what the token's claims must be, as in claims: {groups: engineering}")
		case c.value == "":
			b.problem(at, c.field, "is empty: enter the value that the claim %s must have", c.claim)
		case c.field == "oidc.value" && strings.HasPrefix(c.value, systemPrefix):
			b.problem(at, c.field, "%q: names that begin with %q are reserved for Kubernetes; if the claim has such a value, use claims: {%s: %[1]q}",
				c.value, systemPrefix, c.claim)
		case strings.HasPrefix(c.field, "oidc.patterns") && wildcard.Check(c.value) != nil:
			b.problem(at, c.field, "%.80q %w; add a match for each alternative", c.value, wildcard.Check(c.value))
		}
	}
	if m.List && !slices.ContainsFunc(all, func(c condition) bool { return !isSingle(c.claim) }) {
		b.problem(at, "oidc.list", "must be false: the claim %s identifies one person, and is never a list", all[0].claim)
	}
}

// checkIssuer returns why s cannot be an issuer's identifier (OpenID Connect
// Discovery 1.0 §3), nil if it can.
func checkIssuer(s string) error {
	u, err := url.Parse(s)
	switch {
	case err != nil:
		return fmt.Errorf("%q: is not a URL: enter the issuer as it is in its tokens' iss", s)
	case u.Scheme != "https" || u.Host == "":
		return fmt.Errorf("%q: must be a URL that begins with https://, because its keys decide who has access", s)
	case u.User != nil || u.RawQuery != "" || u.ForceQuery || u.Fragment != "":
		return fmt.Errorf("%q: must not have a user, query or fragment", u.Redacted())
	}
	return nil
}
