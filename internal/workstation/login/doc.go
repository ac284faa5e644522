// Package login gets ID tokens for a person at a terminal: from an OpenID
// Connect issuer, by the authorization code flow with PKCE and a redirect to
// this machine (RFC 8252, RFC 7636), or by the device flow (RFC 8628).
//
// A login is kept in a file that only this user can read, and is renewed with
// its refresh token. Processes that need a token at the same time log in once.
//
// # Refresh tokens
//
// By default, a login requests offline_access if the issuer lists it, with prompt=consent (except
// at Entra ID), and asks again without if that is refused. An issuer that follows the specification
// strictly gives no refresh token without both, so --prompt=login and --prompt=select_account ask
// for consent as well.
//
// # Withdrawn keys
//
// A token whose signing key the issuer has withdrawn is renewed. The issuer's keys are checked at
// most once a minute, and again after a 401. An issuer that is slow or unreachable delays a command
// by at most one second for that check, every ten minutes. A program that asks for the token twice,
// as kubectl does after a 401, waits up to five seconds, at most every 100 seconds.
package login
