package identify

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

const (
	// mintedPrefix begins every minted token; the number is the format's version.
	mintedPrefix = "kuberelay-m1."
	// maxMintedSize is the size in bytes above which a minted token is refused without parsing.
	maxMintedSize = 4 << 10
	// mintedHeaderSize is the size of the payload before the client's name: issued-at and expiry in Unix
	// seconds, the uid, a nonce. Issued-at and nonce only make each token unique.
	mintedHeaderSize = 8 + 8 + 4 + mintedNonceSize
	mintedNonceSize  = 8
)

// strict64 accepts only the canonical encoding of each value.
var strict64 = base64.RawURLEncoding.Strict()

// Minter issues and verifies the tokens of "kuberelay credential", which are short-lived and bound to
// one user. Tokens are self-contained, so a Minter stores nothing about them. It is safe for concurrent
// use.
type Minter struct {
	// mac is a func, so that fmt cannot find the key in a struct with a Minter.
	mac func(signed string) [sha256.Size]byte
	now func() time.Time
}

// NewMinter returns a Minter that accepts the tokens of every Minter with the same key, which must be random
// and secret. If now is nil, it uses time.Now.
func NewMinter(key [32]byte, now func() time.Time) *Minter {
	if now == nil {
		now = time.Now
	}
	return &Minter{now: now, mac: func(signed string) (sum [sha256.Size]byte) {
		h := hmac.New(sha256.New, key[:])
		_, _ = io.WriteString(h, signed)
		h.Sum(sum[:0])
		return sum
	}}
}

// Mint returns a token for a client or person, named as by [Identity.Name]. The token is valid for
// ttl, rounded down to whole seconds. Where the peer's user ID can be known, it is valid only for
// uid. The caller decides who may get a token: see [Identity.UID]. If the name is longer than 2
// KiB, the token may be too long to be accepted.
func (m *Minter) Mint(client string, uid uint32, ttl time.Duration) (token string, expires time.Time) {
	issued := m.now()
	expires = issued.Add(ttl).Truncate(time.Second)
	payload := make([]byte, mintedHeaderSize, mintedHeaderSize+len(client))
	binary.BigEndian.PutUint64(payload[0:], uint64(issued.Unix()))
	binary.BigEndian.PutUint64(payload[8:], uint64(expires.Unix()))
	binary.BigEndian.PutUint32(payload[16:], uid)
	_, _ = rand.Read(payload[20:mintedHeaderSize]) // It never fails: crypto/rand says so.
	payload = append(payload, client...)

	signed := mintedPrefix + base64.RawURLEncoding.EncodeToString(payload)
	mac := m.mac(signed)
	return signed + "." + base64.RawURLEncoding.EncodeToString(mac[:]), expires
}

// String does not contain the key.
func (m *Minter) String() string { return "minter" }

// Format writes what String returns, for every verb.
func (m *Minter) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, m.String()) }

// verify returns the content of a token that this Minter has made; nil for others. It does not
// check the expiry.
func (m *Minter) verify(token string) *minted {
	if len(token) > maxMintedSize || !strings.HasPrefix(token, mintedPrefix) {
		return nil
	}
	signed, encoded, _ := strings.CutLast(token, ".")
	if len(signed) < len(mintedPrefix) {
		return nil
	}
	// The decoder skips line breaks, so a token with one would be a second valid spelling.
	var given [sha256.Size + 1]byte
	if base64.RawURLEncoding.DecodedLen(len(encoded)) != sha256.Size || strings.ContainsAny(encoded, "\r\n") {
		return nil
	}
	n, err := strict64.Decode(given[:], []byte(encoded))
	if err != nil || n != sha256.Size {
		return nil
	}
	if want := m.mac(signed); !hmac.Equal(want[:], given[:n]) {
		return nil
	}
	return parseMinted(token)
}

// parseMinted returns the content of a minted token without verifying it; nil for other text.
func parseMinted(token string) *minted {
	rest, isMinted := strings.CutPrefix(token, mintedPrefix)
	encoded, _, signed := strings.Cut(rest, ".")
	if !isMinted || !signed {
		return nil
	}
	payload, err := strict64.DecodeString(encoded)
	if err != nil || len(payload) <= mintedHeaderSize {
		return nil
	}
	return &minted{
		expires: time.Unix(int64(binary.BigEndian.Uint64(payload[8:])), 0),
		uid:     binary.BigEndian.Uint32(payload[16:]),
		client:  string(payload[mintedHeaderSize:]),
	}
}

// minted is the content of a minted token.
type minted struct {
	client  string
	uid     uint32
	expires time.Time
}

func (*minted) method() Method { return Bearer }

func (m *minted) id() string { return "minted:" + revocable.OfUID(m.uid).String() }

// resolve checks that the token's user still belongs to the token's client. It does not check the
// expiry, which is left to checkExpiry, so that a stream outlives the token that opened it. The token
// only repeats a uid that the kernel reported, and kubectl has no way to send a new token on an
// open stream.
func (m *minted) resolve(d *Directory, _ time.Time, purpose string) (subject, time.Time, *Refusal) {
	who, refusal := d.subjectOfUID(m.uid, "")
	if refusal != nil || who.name() != m.client {
		return subject{}, time.Time{}, refuse(ReasonUnknownClient, "the token's client is no longer configured, or not for the token's user",
			"ask an administrator to configure it")
	}
	if d.skips(who.client, purpose) {
		who, refusal = d.subjectOfUID(m.uid, purpose)
	}
	return who, m.expires, refusal
}

func (m *minted) groups(d *Directory, claim string) ([]string, *Refusal) {
	return (&uidEntry{uid: m.uid}).groups(d, claim)
}

func (m *minted) clients(d *Directory) ([]string, func(*People) string) {
	return (&uidEntry{uid: m.uid}).clients(d)
}

// checkExpiry refuses a token that has expired: it cannot be used for new requests.
func (m *minted) checkExpiry(now time.Time) *Refusal {
	if now.Before(m.expires) {
		return nil
	}
	return refuse(ReasonExpired, "the token has expired", "kuberelay credential gets a new one")
}

// checkPeer refuses a peer that may not use the token. A process on this machine must belong to the user
// that the token was made for. A peer on another machine is accepted, because its user cannot be
// known.
func (m *minted) checkPeer(p *Peer) *Refusal {
	switch {
	case !p.local():
		return nil
	case !p.UIDKnown:
		return uidUnknown(p, "the user ID of the connecting process is unknown, and the token is valid for only one user",
			"try again on a new connection")
	case p.UID != m.uid:
		return refuse(ReasonUIDMismatch, "the token belongs to another user than the one of this connection",
			"get your own with kuberelay credential")
	}
	return nil
}
