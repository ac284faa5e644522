package login

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"time"
)

// Renewed returns a new token of the existing login, which has the claims that the issuer gives now. It
// never asks the person. It counts as a new login, so that running proxies drop their token with the former claims.
func (l *Login) Renewed(ctx context.Context) (Token, error) {
	f, err := l.open()
	if err != nil {
		return Token{}, err
	}
	unlock, err := l.wait(ctx, f)
	if err != nil {
		return Token{}, err
	}
	defer unlock()
	kept, err := f.read()
	if err != nil || kept.RefreshToken == "" {
		return Token{}, cmp.Or(err, errors.New("the login has no refresh token"))
	}
	if kept, err = l.renew(ctx, f, kept, l.clock()); err != nil {
		return Token{}, err
	}
	return kept.token(), nil
}

// renew gets a new ID token with the refresh token (OpenID Connect Core 1.0 §12). It returns the
// login as it is afterwards, also with an error. since is saved with the new token, as [entry.Since].
//
// Many issuers accept a refresh token once, and send the next one in their response (RFC 6749 §6).
// So the request is made only if the file can be written, is not canceled, and the next refresh
// token is saved before anything else can fail.
func (l *Login) renew(ctx context.Context, f *file, kept entry, since time.Time) (entry, error) {
	kept.RenewAfter = l.clock().Add(renewRetryDelay)
	if err := f.write(kept); err != nil {
		return kept, &refusal{fmt.Sprintf("it is not renewed while it cannot be saved: %v", err)}
	}
	i, err := l.discover(ctx, kept.Method)
	if err != nil {
		return kept, err
	}
	var got tokens
	err = i.call(context.WithoutCancel(ctx), i.TokenURL, url.Values{
		"grant_type": {"refresh_token"}, "refresh_token": {kept.RefreshToken},
	}, &got)
	if got.Refresh = cmp.Or(got.Refresh, kept.RefreshToken); got.Refresh != kept.RefreshToken {
		kept.RefreshToken = got.Refresh
		l.store(f, kept)
	}
	if err != nil {
		return kept, fmt.Errorf("%s does not renew the token: %w%s", i.Issuer, explain(ctx, err), i.advice(err))
	}
	next, err := i.verify(ctx, got, "")
	switch {
	case errors.Is(err, errNoIDToken):
		return kept, &refusal{i.Issuer + " issues no ID token for a refresh token"}
	case err != nil:
		return kept, err
	case next.Subject != kept.Subject:
		return kept, &refusal{i.Issuer + " has renewed the token for another person"}
	}
	next.Since = since
	l.store(f, next)
	return next, nil
}

var errNoRevocation = errors.New("it cannot revoke tokens: end your session there")

// revoke makes the issuer forget the refresh token (RFC 7009 §2.1).
func (l *Login) revoke(ctx context.Context, kept entry) error {
	i, err := l.discover(ctx, kept.Method)
	if err != nil {
		return err
	}
	if i.RevocationURL == "" {
		return errNoRevocation
	}
	form := url.Values{"token": {kept.RefreshToken}, "token_type_hint": {"refresh_token"}}
	if err := i.call(ctx, i.RevocationURL, form, nil); err != nil {
		return explain(ctx, err)
	}
	return nil
}
