package identify

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// maxCredentials is how many credentials one request can present: the peer's uid, a certificate, a token
// in Authorization and one among the websocket subprotocols.
const maxCredentials = 4

// Identity is an authenticated client and the credentials that it presented. It is small, immutable,
// and may be copied. The zero value is nobody. It contains no token.
type Identity struct {
	// Client is the client's name in the configuration.
	Client string

	// Person is the person's name, with its prefix, if the client has many people. Otherwise it is
	// empty.
	Person string

	// Expires is when the first credential expires for new requests. Zero means never.
	Expires time.Time

	purpose     string                     // see [Directory.For]
	credentials [maxCredentials]credential // the unused entries at the end are nil
}

// credential is one verified client credential. It is immutable.
type credential interface {
	method() Method

	// id returns an identifier for logs and audit events that is bounded, printable, and no
	// secret.
	id() string

	// resolve returns to whom the credential belongs according to d, and until when it is valid. It does
	// not repeat checks whose result cannot change, such as that of a signature. It skips clients that
	// fall through for the purpose. An empty purpose skips none.
	resolve(d *Directory, now time.Time, purpose string) (who subject, expires time.Time, refusal *Refusal)

	// groups returns the credential's groups. For an ID token, they come from the named claim.
	groups(d *Directory, claim string) ([]string, *Refusal)

	// clients returns every client that the credential matches. For a client with many people, name
	// returns the person's name, or "" if the credential has none.
	clients(d *Directory) (all []string, name func(*People) string)
}

// Method names the authentication methods used, in the order of [Methods], joined by "+": "uid",
// "bearer", "uid+certificate".
func (i *Identity) Method() string {
	methods := [maxCredentials]string{}
	n := 0
	for _, m := range Methods() {
		for _, e := range i.credentials {
			if e == nil {
				break
			}
			if e.method() == m {
				methods[n] = string(m)
				n++
				break
			}
		}
	}
	if n == 1 {
		return methods[0]
	}
	return strings.Join(methods[:n], "+")
}

// ID identifies the credentials in logs and audit events, without a secret. The forms are:
//
//   - "uid:1001";
//   - "token:3fa9c1d2", with the first 8 hex digits of the token's SHA-256;
//   - "minted:uid:1001";
//   - "certificate:SERIAL@CA", with the serial number in hex, and the first 8 hex digits of the
//     SHA-256 of the CA's public key;
//   - "oidc:ISSUER#SUBJECT". A long subject is cut, and followed by "~" and the first 16 hex digits
//     of its SHA-256.
//
// Several credentials are joined by "+". The result is printable ASCII of at most about 1 KiB; other
// characters are percent-encoded.
func (i *Identity) ID() string {
	ids := make([]string, 0, maxCredentials)
	for _, e := range i.credentials {
		if e != nil {
			ids = append(ids, e.id())
		}
	}
	return strings.Join(ids, "+")
}

// UID returns the peer's user ID if the client was authenticated by it. A token may be minted for that
// user.
func (i *Identity) UID() (uid uint32, ok bool) {
	for _, e := range i.credentials {
		if u, is := e.(*uidEntry); is {
			return u.uid, true
		}
	}
	return 0, false
}

// Validity returns when the client's certificate (for [Certificate]) or configured token (for [Bearer])
// is valid, if it has presented one. A zero start is unknown, and a zero end means never.
func (i *Identity) Validity(m Method) (start, end time.Time, presented bool) {
	for _, e := range i.credentials {
		if c, is := e.(*certificate); is && m == Certificate {
			return c.leaf.NotBefore, c.notAfter, true // the leaf's start, because the CA may have been reissued
		}
		if t, is := e.(*tokenEntry); is && m == Bearer {
			return time.Time{}, t.expires, true
		}
	}
	return time.Time{}, time.Time{}, false
}

// AcceptedBy reports whether the listener accepts the methods of all the credentials. It is checked
// again for open streams when a listener's methods have changed.
func (i *Identity) AcceptedBy(a Accepted) bool {
	for _, e := range i.credentials {
		if e == nil {
			break
		}
		if !a.Has(e.method()) {
			return false
		}
	}
	return i.credentials[0] != nil
}

// Name returns the client's name, or CLIENT/PERSON if the client has many people.
func (i *Identity) Name() string { return subject{i.Client, i.Person}.name() }

// String returns [Identity.Name] and [Identity.ID].
func (i Identity) String() string { return i.Name() + " (" + i.ID() + ")" }

// Format writes what String returns, for every verb.
func (i Identity) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, i.String()) }
