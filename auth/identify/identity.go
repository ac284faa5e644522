package identify

import (
	"fmt"
	"io"
	"strings"
	"time"
)

// maxEvidence is how many pieces of evidence one request can present: the
// peer's uid, a certificate, a token in Authorization and one among the
// websocket subprotocols.
const maxEvidence = 4

// Identity is a recognised client with the evidence for it. It is small, immutable, and may
// be copied. The zero value is nobody. It contains no token.
type Identity struct {
	// Client is the client's name in the configuration.
	Client string

	// Person is the person's name, with its prefix, if the client is many people;
	// else "".
	Person string

	// Expires is when the first piece of evidence expires for new requests. Zero:
	// never.
	Expires time.Time

	purpose  string                // see [Directory.For]
	evidence [maxEvidence]evidence // the unused entries at the end are nil
}

// evidence is one piece of evidence for a client. It is immutable.
type evidence interface {
	method() Method

	// id returns an identifier for logs and audit events that is bounded, printable, and no
	// secret.
	id() string

	// resolve returns to whom the evidence belongs according to d, and until when it is valid. It
	// does not repeat checks whose result cannot change, such as that of a signature. It skips
	// clients that fall through for the purpose. An empty purpose skips none.
	resolve(d *Directory, now time.Time, purpose string) (whose subject, expires time.Time, refusal *Refusal)

	// groups returns the groups that the evidence shows. For an ID token, they come from the named
	// claim.
	groups(d *Directory, claim string) ([]string, *Refusal)

	// clients returns every client that the evidence matches. For a client with many people, name
	// returns the person's name, or "" if the evidence has none.
	clients(d *Directory) (all []string, name func(*People) string)
}

// Method names the methods of the evidence, in the order of [Methods], joined
// by "+": "uid", "bearer", "uid+certificate".
func (i *Identity) Method() string {
	methods, n := [maxEvidence]string{}, 0
	for _, m := range Methods() {
		for _, e := range i.evidence {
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

// ID identifies the evidence in logs and audit events, without a secret: "uid:1001";
// "token:3fa9c1d2", the first 8 hex digits of the token's SHA-256;
// "minted:uid:1001"; "certificate:", the serial number in hex, "@", and the first 8 hex
// digits of the SHA-256 of its authority's public key; "oidc:", the issuer, "#" and
// the subject, or the beginning of a long one, "~", and the first 16 hex digits of
// its SHA-256. Several are joined by "+". It is printable ASCII of at most about
// 1 KiB; other characters are percent-encoded.
func (i *Identity) ID() string {
	ids := make([]string, 0, maxEvidence)
	for _, e := range i.evidence {
		if e != nil {
			ids = append(ids, e.id())
		}
	}
	return strings.Join(ids, "+")
}

// UID returns the peer's user ID if the client was recognised by it. A token may be minted for that
// user.
func (i *Identity) UID() (uid uint32, ok bool) {
	for _, e := range i.evidence {
		if u, is := e.(*uidEntry); is {
			return u.uid, true
		}
	}
	return 0, false
}

// AcceptedBy reports whether the listener accepts the methods of all the evidence. It is
// checked again for open streams when a listener's methods have changed.
func (i *Identity) AcceptedBy(a Accepted) bool {
	for _, e := range i.evidence {
		if e == nil {
			break
		}
		if !a.Has(e.method()) {
			return false
		}
	}
	return i.evidence[0] != nil
}

// Name returns the client's name, or CLIENT/PERSON if the client has many people.
func (i *Identity) Name() string { return subject{i.Client, i.Person}.name() }

// String returns [Identity.Name] and [Identity.ID].
func (i Identity) String() string { return i.Name() + " (" + i.ID() + ")" }

// Format writes what String returns, for every verb.
func (i Identity) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, i.String()) }
