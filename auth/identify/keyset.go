package identify

import (
	"crypto/ecdsa"
	"crypto/ed25519"
	"crypto/mldsa"
	"crypto/rsa"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/go-jose/go-jose/v4"
)

const (
	// maxTriedKeys bounds the work for a token that names no key. An issuer may publish more: Dex keeps each
	// retired key for the lifetime of its tokens.
	maxTriedKeys = 64
	// minRSABits is the minimum of RFC 7518 §3.3.
	minRSABits = 2048
)

// algorithms returns the algorithms with which an ID token may be signed. All of them use a public
// key. That excludes "none", and HS256, whose key the client may know.
func algorithms() []jose.SignatureAlgorithm {
	return []jose.SignatureAlgorithm{
		jose.RS256, jose.RS384, jose.RS512, jose.ES256, jose.ES384, jose.ES512,
		jose.PS256, jose.PS384, jose.PS512, jose.EdDSA, jose.MLDSA44, jose.MLDSA65, jose.MLDSA87,
	}
}

// keySet is an issuer's keys at one time. It is immutable once published.
type keySet struct {
	keys    []jose.JSONWebKey
	fetched time.Time // when the fetch began
	// ahead is how far the issuer's clock was ahead of this one; nil if it did not say.
	ahead *time.Duration
}

// usable reports whether tokens may be verified with the keys. The set may be
// nil.
func (k *keySet) usable(now time.Time) bool {
	return k != nil && now.Sub(k.fetched) < maxKeyAge
}

// has reports whether one of the keys has the given ID.
func (k *keySet) has(id string) bool {
	return slices.ContainsFunc(k.keys, func(key jose.JSONWebKey) bool { return key.KeyID == id })
}

// verify returns the token's payload if one of the keys has signed it. As RFC 8725 §3.1 requires, a key that is
// published for one algorithm verifies no other.
func (k *keySet) verify(token *jose.JSONWebSignature) (payload []byte, ok bool) {
	signer, payload := k.signer(token, true)
	return payload, signer != nil
}

// otherAlgorithm returns the algorithm for which the key that has signed the token is published, if that is not the
// token's. Otherwise it returns "".
func (k *keySet) otherAlgorithm(token *jose.JSONWebSignature) string {
	if signer, _ := k.signer(token, false); signer != nil {
		return signer.Algorithm
	}
	return ""
}

// signer looks for the key that has signed the token, among the keys that allow the token's algorithm, or among the
// others. It tries the key that the token names, or the first [maxTriedKeys] if it names none.
func (k *keySet) signer(token *jose.JSONWebSignature, allowed bool) (_ *jose.JSONWebKey, payload []byte) {
	header := token.Signatures[0].Protected
	tried := 0
	for i, key := range k.keys {
		otherID := header.KeyID != "" && key.KeyID != header.KeyID
		allows := key.Algorithm == "" || key.Algorithm == header.Algorithm
		if otherID || allows != allowed {
			continue
		}
		if payload, err := token.Verify(key.Key); err == nil {
			return &k.keys[i], payload
		}
		tried++
		if tried == maxTriedKeys {
			break
		}
	}
	return nil, nil
}

// parseKeys parses a JWK Set. As RFC 7517 §5 recommends, it ignores keys of other types, keys for
// other uses, and weak keys. It returns an error if no key is left, so that the previous keys stay
// in use.
func parseKeys(document []byte) (*keySet, error) {
	var set struct {
		Keys []json.RawMessage `json:"keys"`
	}
	if err := json.Unmarshal(document, &set); err != nil {
		return nil, fmt.Errorf("not a JWK Set: %w", err)
	}
	k := &keySet{}
	for _, raw := range set.Keys {
		var key jose.JSONWebKey
		if json.Unmarshal(raw, &key) == nil && isVerifier(&key) {
			k.keys = append(k.keys, key)
		}
	}
	if len(k.keys) == 0 {
		return nil, errors.New("none of the keys can verify an ID token (RSA of 2048 bits, EC, Ed25519 or ML-DSA; use sig)")
	}
	return k, nil
}

// isVerifier reports whether the key is a public one for signatures.
func isVerifier(key *jose.JSONWebKey) bool {
	if key.Use != "" && key.Use != "sig" {
		return false
	}
	switch public := key.Key.(type) {
	case *rsa.PublicKey:
		return public.N.BitLen() >= minRSABits
	case *ecdsa.PublicKey, ed25519.PublicKey, *mldsa.PublicKey:
		return true
	}
	return false
}
