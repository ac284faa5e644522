// Package revocable names what an operator can revoke: a client, one person of a client, or a client
// credential. A [Record] lists the credentials that such a revocation covers. Grants, limits and the status use the same names for clients and people.
package revocable

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Name has the form CLIENT, CLIENT/PERSON or KIND:ID. State files and gossip hold this text, so the forms
// must not change. They are unambiguous because a client's name has neither a slash nor a colon. PERSON and
// ID may have both.
//
// Any string converts to a Name. Package identify checks whether it is well-formed and can match somebody.
type Name string

// Kind says what a [Name] refers to.
type Kind string

// The kinds of callers.
const (
	Client Kind = "client"
	Person Kind = "person"
)

// The kinds of credentials. Each value is the KIND in KIND:ID.
const (
	UID         Kind = "uid"
	Token       Kind = "token"
	Certificate Kind = "certificate"
	OIDC        Kind = "oidc"
)

var credentialKinds = []Kind{UID, Token, Certificate, OIDC}

// OfPerson returns CLIENT/PERSON. person includes the client's prefix.
func OfPerson(client, person string) Name { return Name(client + "/" + person) }

// OfCaller returns CLIENT/PERSON, or CLIENT if person is empty.
func OfCaller(client, person string) Name {
	if person == "" {
		return Name(client)
	}
	return OfPerson(client, person)
}

// OfCredential returns KIND:ID. kind must be a kind of credential.
func OfCredential(kind Kind, id string) Name { return Name(string(kind) + ":" + id) }

// OfUID returns the name of a Unix user ID, such as uid:1001.
func OfUID(uid uint32) Name { return OfCredential(UID, strconv.FormatUint(uint64(uid), 10)) }

// OfToken returns the name of a token, such as token:3fa9c1d2, from its SHA-256 in lowercase hex.
func OfToken(sha256hex string) Name { return OfCredential(Token, fmt.Sprintf("%.8s", sha256hex)) }

// String returns the stored form.
func (n Name) String() string { return string(n) }

// Kind returns what the name refers to.
func (n Name) Kind() Kind {
	if kind, _, is := n.Credential(); is {
		return kind
	}
	if n.IsPerson() {
		return Person
	}
	return Client
}

// Credential returns the parts of KIND:ID. For any other name, it returns zero values.
func (n Name) Credential() (kind Kind, id string, isCredential bool) {
	before, id, found := strings.Cut(string(n), ":")
	kind = Kind(before)
	if !found || !slices.Contains(credentialKinds, kind) {
		return "", "", false
	}
	return kind, id, true
}

// IsCredential reports whether the name has the form KIND:ID.
func (n Name) IsCredential() bool {
	_, _, is := n.Credential()
	return is
}

// UID returns the user ID in a name such as uid:1001.
func (n Name) UID() (uid uint32, ok bool) {
	kind, id, _ := n.Credential()
	if kind != UID {
		return 0, false
	}
	parsed, err := strconv.ParseUint(id, 10, 32)
	if err != nil {
		return 0, false
	}
	return uint32(parsed), true
}

// Split returns the parts of CLIENT/PERSON. It returns any other name whole, as client. So a lookup of
// that client fails for a credential, and its error can quote what was given.
func (n Name) Split() (client, person string, isPerson bool) {
	if n.IsCredential() {
		return string(n), "", false
	}
	return strings.Cut(string(n), "/")
}

// Client returns the client of [Name.Split].
func (n Name) Client() string {
	client, _, _ := n.Split()
	return client
}

// Person returns the person of [Name.Split].
func (n Name) Person() string {
	_, person, _ := n.Split()
	return person
}

// IsPerson reports whether the name has the form CLIENT/PERSON, even if PERSON is empty.
func (n Name) IsPerson() bool {
	_, _, is := n.Split()
	return is
}

// Includes reports whether other is the same name, or a person of the client n.
func (n Name) Includes(other Name) bool { return n == other || string(n) == other.Client() }
