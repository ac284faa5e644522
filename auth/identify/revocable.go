package identify

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/textfile"
)

// NameOfToken returns the name under which a token is revoked. It returns any other text unchanged, but
// text that follows "Bearer " always counts as a token. A configured token has a name of its own. A
// minted token is named by its user ID, and an ID token by its subject, because whoever has stolen such
// a token may be able to get a new one. No signature is verified, since the name grants no permissions.
func (d *Directory) NameOfToken(text string) string {
	if _, client := d.names[text]; client {
		return text
	}
	token, certain := tokenIn(text)
	entry := tokenEntry{sum: sha256.Sum256([]byte(token))}
	if d.tokens[entry.sum] == nil {
		if name := d.nameOfIssued(token); name != "" {
			return name
		}
		if !certain && secret.Scrub(token) != secret.Redacted {
			return text
		}
	}
	return entry.id()
}

// tokenIn returns what may be a token in an operator's input, and whether the input says that it is one.
func tokenIn(text string) (token string, certain bool) {
	token, certain = strings.CutPrefix(textfile.Value([]byte(text)), "Bearer ")
	if kind, id, _ := revocable.Name(token).Credential(); kind == revocable.Token {
		token = id
	}
	return token, certain
}

// nameOfIssued returns the name of the user or subject for whom "kuberelay credential" or a
// configured issuer has made a token. It returns "" for any other token.
func (d *Directory) nameOfIssued(token string) string {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return ""
	}
	if m := parseMinted(token); m != nil {
		return revocable.OfUID(m.uid).String()
	}
	payload, err := strict64.DecodeString(parts[1])
	if err != nil {
		return ""
	}
	issuer := unverifiedIssuer(token)
	claims, err := parseClaims(payload)
	if err != nil || d.issuers[issuer] == nil {
		return ""
	}
	return NameOfSubject(issuer, subjectIn(claims, token))
}

// NameOfSubject returns the name under which an issuer's ID tokens for a subject are audited and
// revoked.
func NameOfSubject(issuerURL, subject string) string {
	return (&idToken{issuer: &Issuer{url: issuerURL}, subject: subject}).id()
}

// NamesOfSubject returns every name whose revocation refuses a subject: [NameOfSubject], and the short form
// that stored revocations may have, if that differs.
func NamesOfSubject(issuerURL, subject string) []string {
	t := &idToken{issuer: &Issuer{url: issuerURL}, subject: subject}
	return t.appendShortID([]string{t.id()})
}

// Scrub returns a text without the configured tokens, and without any other secret of a known
// form.
func (d *Directory) Scrub(text string) string {
	between := func(c rune) bool { return strings.ContainsRune(" \t\r\n\"'`,;:()<>", c) }
	inPath := func(c rune) bool { return between(c) || strings.ContainsRune("/=.", c) }
	for _, word := range slices.Concat([]string{text}, strings.FieldsFunc(text, between), strings.FieldsFunc(text, inPath)) {
		if _, client := d.names[word]; !client && d.tokens[sha256.Sum256([]byte(word))] != nil {
			text = strings.ReplaceAll(text, word, secret.Redacted)
		}
	}
	return secret.Scrub(text)
}

// CheckPresentable returns an error if the credential with the given name cannot identify any client.
// name must have passed [CheckCredentialName]. A certificate's full name, with its CA, always passes: the
// certificate outlives its client, and would identify the next one that has its common name.
func (d *Directory) CheckPresentable(name string) error {
	switch kind, id, _ := revocable.Name(name).Credential(); kind {
	case revocable.Token:
		hasName := func(sum digest) bool { return sum.fingerprint() == id }
		if !slices.ContainsFunc(slices.Collect(maps.Keys(d.tokens)), hasName) {
			return errors.New("no client has this token, and no configured issuer has made it")
		}
	case revocable.UID:
		uid, ok := revocable.Name(name).UID()
		matchesUser := ok && d.uids[uid] != nil
		mayMatchGroup := ok && !matchesUser && len(d.unixGroups) > 0 && !d.excludedFromGroups(uid)
		if !matchesUser && !mayMatchGroup {
			return errors.New("no client has this user ID")
		}
	case revocable.Certificate:
		if len(d.commonNames)+len(d.organizations) == 0 && !strings.Contains(id, "@") {
			return errors.New("no client authenticates with a certificate")
		}
	case revocable.OIDC:
		issuers := slices.Sorted(maps.Keys(d.issuers))
		if len(issuers) == 0 {
			return errors.New("no client authenticates with an ID token")
		}
		if !slices.ContainsFunc(issuers, func(url string) bool { return strings.HasPrefix(name, NameOfSubject(url, "")) }) {
			return fmt.Errorf("no client has this issuer, only %s", strings.Join(issuers, ", "))
		}
	}
	return nil
}

// NamesOfUser returns every client and person that a user's processes can authenticate as, as far
// as that is known without another lookup.
func (d *Directory) NamesOfUser(uid uint32) []string {
	return (&Identity{credentials: [maxCredentials]credential{&uidEntry{uid: uid}}}).Names(d)
}

// Unprefixed returns a person's name without the client and its prefix: "ann" for
// "engineering/corp:ann". Any other name is returned unchanged.
func (d *Directory) Unprefixed(name string) string {
	if client, person, _ := revocable.Name(name).Split(); d.people[client] != nil && person != "" {
		return strings.TrimPrefix(person, d.people[client].Prefix)
	}
	return name
}

// OperatorOf returns the Operator for somebody who approves or denies requests through a listener.
func (d *Directory) OperatorOf(i *Identity) Operator {
	return Operator{Name: d.Unprefixed(i.Name()), calls: i.Names(d)}
}

// Calls returns every client and person that the operator's credentials can identify.
func (o Operator) Calls() []string { return o.calls }
