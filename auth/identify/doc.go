// Package identify authenticates clients. A request and its connection present client credentials: the
// peer's uid, a bearer token, a client certificate or an OpenID Connect token. The package maps them to
// exactly one configured client, or refuses the request. In exported names, Evidence means a client
// credential.
package identify
