// Package identify authenticates clients. A request and its connection present client credentials: the
// peer's uid, a bearer token, a client certificate or an OpenID Connect token. The package maps them to
// exactly one configured client, or refuses the request.
//
// # Authenticating a request
//
// [NewDirectory] compiles each [Client] of a configuration into an immutable [Directory]. Then:
//
//  1. [Directory.Identify] takes a request, its connection's [Peer] and the listener's [Accepted] methods,
//     and returns an [Identity] or a [Refusal].
//  2. [Directory.For] selects the client for a cluster, if the first one falls through.
//  3. [Directory.Review] checks the Identity of an open request again, such as after a reload.
//
// The caller decides what the client may do.
//
// # State that outlives a reload
//
// Successive directories share these through [Options]:
//
//   - [Issuers] caches each issuer's JWKS, and verified ID tokens.
//   - [Users] caches the IDs of Unix users and groups. [Directory.Renewed] applies changes.
//   - [Minter] issues and verifies the tokens of "kuberelay credential".
//
// # Revocations and approvals
//
// [Identity.CredentialNames] returns the names by which client credentials are revoked, and [RevokedPeople] matches
// revoked people. [Directory.Operator] describes the Unix user who runs a command, such as an approval.
package identify
