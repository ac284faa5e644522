package identify

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"github.com/go-jose/go-jose/v4"

	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
)

// idToken verifies a token that is neither minted nor configured. The result is remembered
// until the issuer's keys change.
func (d *Directory) idToken(ctx context.Context, token string, sum digest, accepted Accepted) (*idToken, *Refusal) {
	if len(d.issuers) == 0 {
		return nil, invalidToken()
	}
	seen := d.oidc.verified.get(sum)
	var name string
	if seen != nil {
		name = seen.issuer.url
	} else {
		name = unverifiedIssuer(token)
	}
	known := d.issuers[name]
	switch {
	case known == nil && (name == "" || !accepted.Has(OIDC)):
		return nil, invalidToken()
	case known == nil:
		return nil, d.unknownIssuer(name)
	case !accepted.Has(OIDC):
		return nil, notAccepted("an ID token", accepted)
	}
	keys, err := known.issuer.current(ctx)
	if keys == nil {
		return nil, known.issuer.withLogLine(unavailable(err))
	}
	if seen != nil && seen.issuer == known.issuer && seen.keys == keys {
		return seen, nil
	}
	verified, refusal := known.issuer.verify(ctx, token, keys)
	if refusal != nil {
		return nil, refusal
	}
	verified.sum = sum
	d.oidc.verified.put(sum, verified)
	return verified, nil
}

// unverifiedIssuer returns the iss claim of a compact JWS (RFC 7515 §7.1), "" for other
// tokens. It only selects the issuer whose keys verify the token.
func unverifiedIssuer(token string) string {
	_, rest, ok := strings.Cut(token, ".")
	if !ok {
		return ""
	}
	payload, signature, ok := strings.Cut(rest, ".")
	if !ok || strings.Contains(signature, ".") {
		return ""
	}
	raw, err := strict64.DecodeString(payload)
	if err != nil {
		return ""
	}
	var claims map[string]json.RawMessage
	var name string
	if json.Unmarshal(raw, &claims) != nil || json.Unmarshal(claims["iss"], &name) != nil {
		return ""
	}
	if "https://"+name == google { // as in some of Google's tokens
		return google
	}
	return name
}

// errUnknownIssuer does not name the issuer: anyone can forge such tokens, and a separate log line for
// each issuer would displace the other causes in the log.
var errUnknownIssuer = errors.New("an ID token is from an issuer that is not configured; the response and its audit event name the issuer")

func (d *Directory) unknownIssuer(name string) *Refusal {
	if d.issuers[name+"/"] != nil || d.issuers[strings.TrimSuffix(name, "/")] != nil {
		return refuse(ReasonInvalidToken, "the ID token's issuer is "+quoted(name)+", and the configured one differs in its last slash",
			"ask an administrator to correct the issuer's URL").withLogLine("unknown issuer")
	}
	return &Refusal{
		Reason: ReasonInvalidToken, Err: errUnknownIssuer,
		Problem: "the ID token's issuer " + quoted(name) + " is not configured",
		Advice:  "log in at one that is, or ask an administrator to add it",
	}
}

// withLogLine adds a line for the log to the refusal of a token that could not be verified.
func (i *Issuer) withLogLine(r *Refusal) *Refusal { return r.withLogLine("issuer " + i.url) }

// verify verifies signature, issuer and times, with the given keys or newer ones.
func (i *Issuer) verify(ctx context.Context, token string, keys *keySet) (*idToken, *Refusal) {
	signature := &signatureCheck{issuer: i, keys: keys}
	// The audience and the times are checked later: the audience depends on the match, and go-oidc
	// would allow five minutes of skew.
	allowed := make([]string, 0, 10)
	for _, a := range algorithms() {
		allowed = append(allowed, string(a))
	}
	verifier := oidc.NewVerifier(i.url, signature, &oidc.Config{
		SupportedSigningAlgs: allowed, SkipClientIDCheck: true, SkipExpiryCheck: true,
	})
	_, err := verifier.Verify(ctx, token)
	t := &idToken{issuer: i, keys: signature.keys, size: len(token)}
	if err == nil {
		t.claims, err = parseClaims(signature.payload)
	}
	switch {
	case signature.refusal != nil:
		return nil, i.withLogLine(signature.refusal)
	case signature.payload == nil:
		return nil, i.withLogLine(refuse(ReasonInvalidToken, "the ID token is malformed, or is not signed with RSA, ECDSA, Ed25519 or ML-DSA",
			"check that it is whole, and which algorithm the issuer uses"))
	case err != nil:
		return nil, i.withLogLine(malformed(printableText(err.Error(), 200)))
	}
	t.subject = subjectIn(t.claims, token)
	if t.claims["sub"].text() == "" {
		t.whyNotIDToken = "it has no sub"
	}
	if signature.typ != "" { // such as at+jwt, an access token (RFC 9068), and logout+jwt
		t.whyNotIDToken = "its typ is " + quoted(signature.typ)
	}
	if refusal := t.check(i.all.now()); refusal != nil {
		return nil, t.withLogLine(refusal)
	}
	return t, nil
}

// subjectIn returns a token's sub claim. For a token without one, it returns "~" and the beginning
// of the token's SHA-256, so that this one token can still be revoked.
func subjectIn(claims map[string]claim, token string) string {
	if subject := claims["sub"].text(); subject != "" {
		return subject
	}
	return "~" + shortHash([]byte(token), 8)
}

// check checks the times. Like kube-apiserver, it does not look at iat.
func (t *idToken) check(now time.Time) *Refusal {
	for name := range t.claims {
		t.size += len(name)
		// kube-apiserver would read "Exp" as "exp", and might reach a different decision.
		differsInCase := func(standard string) bool { return name != standard && strings.EqualFold(name, standard) }
		if slices.ContainsFunc([]string{"aud", "exp", "nbf"}, differsInCase) {
			return malformed("the claim " + quoted(name) + " differs from a standard one only in case")
		}
	}
	var ok bool
	if t.expires, ok = t.claims["exp"].time(); !ok {
		return malformed("exp is missing, or is not a time")
	}
	if !now.Before(t.expires) {
		return expired(t.expires)
	}
	switch from, ok := t.claims["nbf"].time(); {
	case !ok && t.claims["nbf"].kind != absent:
		return malformed("nbf is not a time")
	case from.After(now.Add(oidcclient.ClockSkew)):
		return refuse(ReasonExpired, "the ID token is not valid before "+from.UTC().Format(time.RFC3339)+" (nbf)",
			"ask an administrator to compare the clocks of the issuer and this host")
	}
	return nil
}

// signatureCheck is the go-oidc KeySet of one verification.
type signatureCheck struct {
	issuer  *Issuer
	keys    *keySet
	payload []byte   // nil unless the signature is valid
	typ     string   // the header's typ, unless that is JWT
	refusal *Refusal // go-oidc does not wrap errors
}

// renewalAdvice is the advice for a token whose key the issuer may have withdrawn.
const renewalAdvice = "try once more, since kuberelay login renews such a token by itself, or else log in again"

var errSignature = errors.New("the signature was not verified")

// VerifySignature returns the token's payload. If the keys do not verify the token, it fetches
// them again first: the issuer may have a new one, even under a known ID.
func (c *signatureCheck) VerifySignature(ctx context.Context, token string) ([]byte, error) {
	signed, err := jose.ParseSignedCompact(token, algorithms())
	if err != nil || len(signed.Signatures) != 1 {
		return nil, errSignature
	}
	header := signed.Signatures[0].Protected
	// RFC 7515 §4.1.9: JWT is short for application/jwt.
	typ, has := header.ExtraHeaders[jose.HeaderType]
	if has && strings.TrimPrefix(strings.ToLower(fmt.Sprint(typ)), "application/") != "jwt" {
		c.typ = fmt.Sprint(typ)
	}
	var ok bool
	if c.payload, ok = c.keys.verify(signed); ok {
		return c.payload, nil
	}
	keys, err := c.issuer.renewed(ctx)
	if keys != nil && keys != c.keys {
		c.keys = keys
		if c.payload, ok = keys.verify(signed); ok {
			return c.payload, nil
		}
	}
	published := c.keys.otherAlgorithm(signed)
	switch known := c.keys.has(header.KeyID); {
	case published != "":
		c.refusal = refuse(ReasonInvalidToken, "the ID token is signed with "+header.Algorithm+", but its issuer publishes that key only for "+
			quoted(published), "ask the issuer's administrator to make the two agree")
	case err != nil && (!known || header.KeyID == ""):
		c.refusal = unavailable(err)
	case !known && header.KeyID != "":
		c.refusal = refuse(ReasonInvalidToken, "the ID token is signed with a key that its issuer does not publish for signatures, or with an RSA key of less than 2048 bits",
			renewalAdvice)
	case header.KeyID == "" && len(c.keys.keys) > maxTriedKeys:
		c.refusal = refuse(ReasonInvalidToken,
			fmt.Sprintf("the ID token has no kid, and none of its issuer's first %d keys has signed it", maxTriedKeys),
			"ask the issuer's administrator to name the key in each token")
	default:
		c.refusal = refuse(ReasonInvalidToken, "the ID token's signature is not valid", renewalAdvice)
	}
	return nil, errSignature
}

func malformed(why string) *Refusal {
	return refuse(ReasonInvalidToken, "the ID token is malformed ("+why+")", "ask the issuer's administrator to correct that")
}

func unavailable(err error) *Refusal {
	return &Refusal{
		Reason: ReasonIssuerUnavailable, Err: err,
		Problem: "the keys of the ID token's issuer cannot be fetched now, so the token cannot be verified",
		Advice:  "try again, or use another credential",
	}
}
