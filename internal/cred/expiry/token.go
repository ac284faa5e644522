package expiry

import (
	"encoding/base64"
	"encoding/json"
	"strings"
	"time"
)

// maxClaims is how many bytes of claims are parsed for their expiry.
const maxClaims = 64 << 10

// OfToken returns the exp claim (RFC 7519 §4.1.4) of a token; zero if it is not a JWT or
// has none. Nothing is verified: the time is a hint about this process's own credential.
func OfToken(token string) time.Time { return timeClaim(token, "exp") }

// IssuedAt is [OfToken] for the iat claim.
func IssuedAt(token string) time.Time { return timeClaim(token, "iat") }

func timeClaim(token, name string) time.Time {
	_, rest, ok := strings.Cut(token, ".")
	if !ok {
		return time.Time{}
	}
	claims, signature, ok := strings.Cut(rest, ".")
	if !ok || strings.Contains(signature, ".") || len(claims) > maxClaims {
		return time.Time{}
	}
	raw, err := base64.RawURLEncoding.DecodeString(claims)
	if err != nil {
		return time.Time{}
	}
	var parsed map[string]json.RawMessage
	var s float64 // NumericDate: seconds, possibly with a fraction
	if json.Unmarshal(raw, &parsed) != nil || json.Unmarshal(parsed[name], &s) != nil {
		return time.Time{}
	}
	const farthest = 1 << 40 // some 35,000 years: what time.Time and JSON can hold
	if s > 0 && s < farthest {
		return time.Unix(int64(s), 0)
	}
	return time.Time{}
}
