package login

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"

	"github.com/kuberelay/kuberelay/internal/cred/oidcclient"
)

var errNoIDToken = errors.New("there is no ID token")

// verify verifies the ID token of a response (OpenID Connect Core 1.0 §3.1.3.7).
// Without a nonce, none is compared: the device flow and renewals have none.
func (i *issuer) verify(ctx context.Context, got tokens, nonce string) (entry, error) {
	if got.ID == "" {
		return entry{}, fmt.Errorf("the response from issuer %s: %w: allow client %s the scope openid there",
			i.Issuer, errNoIDToken, i.ClientID)
	}
	// The times are checked below, against a clock that may be wrong.
	verifier := i.provider.VerifierContext(oidc.ClientContext(ctx, i.http),
		&oidc.Config{ClientID: i.ClientID, SkipExpiryCheck: true})
	token, err := verifier.Verify(ctx, got.ID)
	var claims struct {
		NotBefore json.Number `json:"nbf"`
		// These are only shown, so one that is not a string is passed over.
		Email any `json:"email"`
		Name  any `json:"preferred_username"`
	}
	if err == nil {
		err = token.Claims(&claims)
	}
	switch {
	case err != nil:
		return entry{}, fmt.Errorf("cannot verify the ID token of issuer %s: %w", i.Issuer, explain(ctx, err))
	case token.Subject == "" || token.Expiry.IsZero():
		return entry{}, fmt.Errorf("the ID token of issuer %s lacks the claim sub or exp: have the issuer include both",
			i.Issuer)
	case nonce != "" && token.Nonce != nonce:
		return entry{}, fmt.Errorf("the ID token of issuer %s belongs to another login (its nonce differs): log in again",
			i.Issuer)
	}
	// kuberelay serve makes the same checks. iat is not checked, because Entra ID backdates it by five minutes.
	now := i.clock()
	expires := token.Expiry
	nbf, _ := claims.NotBefore.Float64()
	if nbf > float64(now.Add(oidcclient.ClockSkew).Unix()) || !now.Before(expires) {
		return entry{}, fmt.Errorf("the ID token that %s has just issued is of %s and expires at %s, and is not valid here, where it is %s: set this machine's clock, or the issuer's",
			i.Issuer, clockTime(token.IssuedAt), clockTime(expires), clockTime(now))
	}
	if token.IssuedAt.After(now) && token.IssuedAt.Before(expires) { // This clock is behind, and would renew too late.
		expires = now.Add(expires.Sub(token.IssuedAt))
	}
	email, _ := claims.Email.(string)
	name, _ := claims.Name.(string)
	return entry{
		Issuer: i.Issuer, Subject: token.Subject, Person: sanitize(cmp.Or(email, name, token.Subject)), Method: i.method,
		IDToken: got.ID, Expires: expires, RenewAfter: now.Add(expires.Sub(now) / 2), RefreshToken: got.Refresh,
	}, nil
}

func clockTime(t time.Time) string { return t.UTC().Format(time.RFC3339) }
