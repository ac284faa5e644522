// Package identify finds out who is calling. A request and its connection present evidence: the
// peer's uid, a bearer token, a client certificate or an OpenID Connect token. The package maps
// that evidence to exactly one configured client, or refuses the request.
package identify
