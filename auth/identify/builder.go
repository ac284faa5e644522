package identify

import (
	"encoding/hex"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth/header"
)

const (
	// overflowUID is what the kernel reports for a user without an ID in this user
	// namespace (/proc/sys/kernel/overflowuid).
	overflowUID = 65534
	// noUID is (uid_t)-1: nobody has it.
	noUID = 1<<32 - 1
	// systemPrefix is reserved for Kubernetes' own users and groups.
	systemPrefix = "system:"
)

// builder puts clients into a Directory and collects their problems.
type builder struct {
	d             *Directory
	clients       []Client
	issuers       []IssuerConfig
	unusable      map[string]bool // the issuers with a problem, by name
	awaitCAFiles  bool
	lookupUser    func(string) (uint32, error)
	owners        map[key]owner
	peopleIssuers map[string]string // by client, the issuer whose tokens name the client's people
	problems      []error
}

// owner identifies the match to which a credential belongs, by the indexes of the client and the match.
type owner struct{ client, match int }

// key identifies a configured credential. It can belong to only one client.
type key interface{ describe() string }

type (
	uidKey          uint32
	unixGroupKey    string
	commonNameKey   string
	organizationKey string
	claimKey        struct{ issuer, audience, conditions string }
)

func (k uidKey) describe() string        { return fmt.Sprintf("uid %d", uint32(k)) }
func (d digest) describe() string        { return "token " + d.fingerprint() + "…" }
func (k commonNameKey) describe() string { return fmt.Sprintf("the certificate name %q", string(k)) }
func (k unixGroupKey) describe() string  { return fmt.Sprintf("the group %q", string(k)) }
func (k organizationKey) describe() string {
	return fmt.Sprintf("the certificate organization %q", string(k))
}
func (k claimKey) describe() string {
	return fmt.Sprintf("%s of issuer %s for audience %q", k.conditions, k.issuer, k.audience)
}

func (b *builder) problem(at owner, field, format string, args ...any) {
	b.problems = append(b.problems, &MatchError{
		Client: at.client, Match: at.match, Field: field, Err: fmt.Errorf(format, args...),
	})
}

// add adds the client with index n to the directory.
func (b *builder) add(n int) {
	c := &b.clients[n]
	itself := owner{n, -1}
	switch first, taken := b.d.names[c.Name]; {
	case c.Name == "":
		b.problem(itself, "name", "is empty: give the client a name")
	case strings.HasPrefix(c.Name, systemPrefix):
		b.problem(itself, "name", "%q: names that begin with %q are reserved for Kubernetes: choose another", c.Name, systemPrefix)
	case taken:
		b.problem(itself, "name", "%q is also the name of clients[%d]: names must be unique", c.Name, first)
	default:
		b.d.names[c.Name] = n
	}
	if c.People != nil {
		b.d.people[c.Name] = c.People
		b.d.namings[c.Name] = namingsOf(c, b.issuers)
		b.people(itself, c)
	}
	if c.PassesGroups != nil {
		b.d.passesGroups[c.Name] = *c.PassesGroups
	}
	if c.FallThrough {
		b.d.purposes[c.Name] = c.Purposes
	}
	for m := range c.Match {
		b.match(owner{n, m}, c.Name, &c.Match[m])
		if c.People == nil {
			b.d.entries[c.Name] = append(b.d.entries[c.Name], entryOf(&c.Match[m], b.issuers))
		}
	}
}

func (b *builder) people(at owner, c *Client) {
	p := c.People
	if len(c.Name) > maxPeopleClientName {
		b.problem(at, "people", "cannot be used with a client's name of more than %d characters: shorten it", maxPeopleClientName)
	}
	if isList(p.Claim) {
		b.problem(at, "people.claim", "%q is a list, and cannot name one person: enter a claim such as email or sub", p.Claim)
	} else if err := CheckClaim(p.claim()); err != nil {
		b.problem(at, "people.claim", "%w", err)
	}
	wellFormed := header.Writable(p.Prefix+"x") && len(p.Prefix) <= maxPerson/2
	if p.Prefix != "" && (!wellFormed || strings.HasPrefix(p.Prefix, systemPrefix)) {
		b.problem(at, "people.prefix", "%.40q cannot begin a name: enter a short text such as corp:, which does not begin with %s",
			p.Prefix, systemPrefix)
	}
}

func (b *builder) match(at owner, client string, m *Match) {
	kinds := 0
	fieldsSet := []bool{
		m.UID != nil, m.UnixUser != "", m.UnixGroup != "", m.TokenSHA256 != "", m.Certificate != nil, m.OIDC != nil,
	}
	for _, set := range fieldsSet {
		if set {
			kinds++
		}
	}
	if kinds != 1 {
		b.problem(at, "", "has %d of uid, unixUser, unixGroup, tokenSHA256, certificate and oidc: set exactly one; add a match for each of the others", kinds)
		return
	}
	if m.TokenSHA256 == "" && !m.Expires.IsZero() {
		b.problem(at, "expires", "is only for tokenSHA256: remove it")
	}
	switch {
	case m.UID != nil:
		b.uid(at, "uid", client, *m.UID)
		b.d.numbers[*m.UID] = client
	case m.UnixUser != "":
		b.unixUser(at, client, m.UnixUser)
	case m.UnixGroup != "":
		if b.claim(at, "unixGroup", unixGroupKey(m.UnixGroup), true) {
			b.d.unixGroups[m.UnixGroup] = client
		}
	case m.TokenSHA256 != "" && b.d.people[client] != nil:
		b.problem(at, "tokenSHA256", "does not say which of the client's people has the token: use another match, or a client of its own")
	case m.TokenSHA256 != "":
		b.token(at, client, m.TokenSHA256, m.Expires)
	case m.Certificate != nil:
		b.certificate(at, client, m.Certificate)
	case m.OIDC != nil:
		b.oidc(at, client, m.OIDC)
	}
}

// claim makes the match the owner of the credential, and returns false if the credential already has an
// owner. It records a problem if that owner is another client, or if it is the same client and mayRepeat
// is false.
func (b *builder) claim(at owner, field string, k key, mayRepeat bool) bool {
	first, taken := b.owners[k]
	switch {
	case !taken:
		b.owners[k] = at
		return true
	case first.client != at.client:
		b.problem(at, field, "%s identifies client %q and client %q (clients[%d].match[%d]): it must identify only one",
			k.describe(), b.clients[at.client].Name, b.clients[first.client].Name, first.client, first.match)
	case !mayRepeat:
		b.problem(at, field, "%s is also in match[%d] of the same client: remove one of them", k.describe(), first.match)
	}
	return false
}

func (b *builder) uid(at owner, field, client string, uid uint32) {
	if uid == noUID {
		b.problem(at, field, "%d is not a user ID", uid)
		return
	}
	// The same user by name and by number is harmless.
	if b.claim(at, field, uidKey(uid), true) {
		b.d.uids[uid] = &uidEntry{client: client, uid: uid}
	}
}

func (b *builder) unixUser(at owner, client, name string) {
	uid, err := b.lookupUser(name)
	b.d.users = append(b.d.users, userMatch{client, name, uid, err})
	b.d.userNames[name] = true
	if err != nil {
		return // the user may be created later
	}
	if uid == 0 || uid == overflowUID {
		// The kernel also reports these two for users that it does not know.
		b.problem(at, "unixUser", "user %q has uid %d, which must be configured by number: use uid: %d if you mean it", name, uid, uid)
		return
	}
	b.uid(at, "unixUser", client, uid)
}

func (b *builder) token(at owner, client, sum string, expires time.Time) {
	d, err := parseDigest(sum)
	if err != nil {
		b.problem(at, "tokenSHA256", "%w: run kuberelay token for a new token and its tokenSHA256", err)
		return
	}
	if d == emptyDigest {
		b.problem(at, "tokenSHA256", "is the SHA-256 of an empty token: run kuberelay token for a new token and its tokenSHA256")
		return
	}
	if b.claim(at, "tokenSHA256", d, false) {
		b.d.tokens[d] = &tokenEntry{client: client, sum: d, expires: expires}
	}
}

func (b *builder) certificate(at owner, client string, m *CertificateMatch) {
	switch {
	case m.CommonName == "" && m.Organization == "":
		b.problem(at, "certificate.commonName", "is empty: enter the subject's common name, or one of its organizations as organization")
	case m.CommonName != "" && m.Organization != "":
		b.problem(at, "certificate", "has both commonName and organization: set one; add a match for the other")
	case m.Organization != "":
		if b.claim(at, "certificate.organization", organizationKey(m.Organization), true) {
			b.d.organizations[m.Organization] = client
		}
	case b.claim(at, "certificate.commonName", commonNameKey(m.CommonName), true):
		b.d.commonNames[m.CommonName] = client
	}
}

// parseDigest parses 64 lower-case hex digits.
func parseDigest(s string) (digest, error) {
	var d digest
	if len(s) != hex.EncodedLen(len(d)) || strings.ToLower(s) != s {
		return d, errors.New("is not 64 lower-case hex digits")
	}
	if _, err := hex.Decode(d[:], []byte(s)); err != nil {
		return d, errors.New("is not 64 lower-case hex digits")
	}
	return d, nil
}
