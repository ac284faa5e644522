// Package relay carries connections to API servers through a peer, for a host that is cut off
// from them.
//
// The caller opens TLS 1.3 to the peer, both show a certificate of the relay's own, and the
// caller sends one message that names a cluster and a server. If the peer reaches that server of
// its own pool directly, it joins the bytes of the two connections. The caller's TLS to the API
// server runs inside, so the peer can neither read nor forge a request or an answer.
//
// Package internal/daemon/cluster decides when a route through a peer is used.
//
// # Limits
//
//   - An address may have 128 unfinished handshakes, and all addresses together 1024. Each may take
//     5 s.
//   - After one direction has ended, a connection may be silent for 30 s. The bytes that are still
//     on their way then get 5 minutes without progress.
package relay
