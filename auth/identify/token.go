package identify

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"time"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// tokenPrefix begins every token of [NewToken], so that secret scanners find them.
const tokenPrefix = "kuberelay_"

// maxToken bounds the bytes of a token. An ID token with a list of groups can have about 10 KiB.
const maxToken = 32 << 10

// digest is a token's SHA-256. It formats as its fingerprint.
type digest [sha256.Size]byte

// emptyDigest is the digest of the empty string.
var emptyDigest = digest(sha256.Sum256(nil))

// fingerprint returns the first 8 hex digits: enough to distinguish tokens in a log, too few to
// reveal anything about one.
func (d digest) fingerprint() string { return hex.EncodeToString(d[:4]) }

// String returns the fingerprint.
func (d digest) String() string { return d.fingerprint() }

// NewToken returns a new bearer token of 256 random bits, and the value for its match's
// tokenSHA256: the SHA-256 of the token's bytes, in lower-case hex.
func NewToken() (token, sha256hex string) {
	var random [32]byte
	_, _ = rand.Read(random[:]) // It never fails: crypto/rand says so.
	token = tokenPrefix + base64.RawURLEncoding.EncodeToString(random[:])
	sum := sha256.Sum256([]byte(token))
	return token, hex.EncodeToString(sum[:])
}

// tokenEntry is a configured token and its client.
type tokenEntry struct {
	client  string
	sum     digest
	expires time.Time // zero: never
}

func (*tokenEntry) method() Method { return Bearer }

func (t *tokenEntry) id() string {
	return revocable.OfCredential(revocable.Token, t.sum.fingerprint()).String()
}

func (t *tokenEntry) resolve(d *Directory, now time.Time, _ string) (subject, time.Time, *Refusal) {
	e := d.tokens[t.sum]
	switch {
	case e == nil:
		return subject{}, time.Time{}, refuse(ReasonInvalidToken, "the bearer token is no longer valid", "ask for a new one")
	case !e.expires.IsZero() && !now.Before(e.expires):
		return subject{}, time.Time{}, refuse(ReasonExpired, "the bearer token has expired", "ask for a new one")
	}
	return subject{client: e.client}, e.expires, nil
}

func (*tokenEntry) groups(*Directory, string) ([]string, *Refusal) { return nil, nil }

func (t *tokenEntry) clients(d *Directory) ([]string, func(*People) string) {
	// A reload may have given the client people since the token was accepted.
	return []string{t.client}, func(*People) string { return "" }
}
