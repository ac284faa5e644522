// Package login gets ID tokens for a person at a terminal: from an OpenID
// Connect issuer, by the authorization code flow with PKCE and a redirect to
// this machine (RFC 8252, RFC 7636), or by the device flow (RFC 8628).
//
// A login is kept in a file that only this user can read, and is renewed with
// its refresh token. Processes that need a token at the same time log in once.
package login
