// Package h2server serves HTTP/2 on connections that have negotiated it. The protocol is
// net/http's. This package wraps net/http on both sides, and adds what a proxy that anyone
// can reach needs (see docs/adr/0016):
//
//   - On the wire, the package follows the frames. It bounds a head's size and time, slows floods down,
//     gives an unauthenticated client one request at a time, and announces the
//     connection's end early enough that no request is lost.
//   - Before the handler, the package refuses requests that would mean something else in HTTP/1.1.
//
// A handler's writer has two more methods. Identified says that the client has proven who
// it is, which lifts the limits for unauthenticated clients from its connection. Abort
// has the stream reset instead of ended. "Connection: close" in an answer means that the
// connection takes no new requests; requests under way continue.
package h2server
