// Package relay carries connections to API servers through a peer, for a host that is cut off
// from them.
//
// The caller opens a TLS 1.3 connection to the peer, both present their relay certificates, and the caller
// sends one message that names a cluster and a server. If that server is in the peer's pool and the peer
// reaches it directly, the peer connects to it and copies bytes both ways. The caller's TLS connection to
// the API server runs inside this tunnel, so the peer can neither read nor forge a request or a response.
//
// Package internal/cluster decides when a route through a peer is used.
//
// # Limits
//
//   - An address may have 128 unfinished handshakes, and all addresses together 1024. Each may take
//     5 s.
//   - After one direction has ended, a connection may be silent for 30 s. The bytes that are still
//     on their way then get 5 minutes without progress.
package relay
