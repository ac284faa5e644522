// Package h2server serves HTTP/2 on connections that have negotiated it. The protocol is
// net/http's. This package wraps net/http on both sides, and adds what a proxy that anyone
// can reach needs (see docs/adr/0016):
//
//   - On the wire, the package follows the frames. It bounds the size and read time of headers, slows floods down,
//     gives an unauthenticated client one request at a time, and announces the
//     connection's end early enough that no request is lost.
//   - Before the handler, the package refuses requests that would mean something else in HTTP/1.1.
//
// A handler's writer has two more methods. Identified says that the client has authenticated, which lifts the
// limits for unauthenticated clients from its connection. Abort resets the stream instead of ending it
// cleanly. "Connection: close" in a response means that the connection takes no new requests; requests under
// way continue.
//
// A GOAWAY is sent at shutdown, after an unauthenticated or malformed request, and after a reload disables
// HTTP/2. Requests that are on their way are accepted for a second; a second GOAWAY then says which to send
// again. The connection is closed if a revoked request cannot be reset within 5 s.
//
// # Limits of one connection
//
//   - 250 requests may be open. Headers may be as large as in HTTP/1.1, decoded, with 32 bytes for
//     each field.
//   - Bodies that are not yet passed on may take 256 KiB each, and 1 MiB together.
//   - Resets, pings, settings and empty frames may come 1,000 at once, and then 500 a second.
//     Beyond that, reading slows down.
//   - A client has 1 s to stop a refused upload, and 10 s to read a refusal.
//   - Until a client is authenticated, it has one request at a time and 32 in all, 1,000 frames, and
//     30 s.
//
// # Memory
//
// An idle watch uses about 5 KiB for a goroutine, and 7 KiB for the stream and write buffer in net/http.
// A watch over HTTP/1.1 needs neither: see docs/adr/0017.
package h2server
