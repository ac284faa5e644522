// Package connlimit bounds the number of connections of an HTTP server, and
// makes room for new ones by closing connections that have no request.
//
// A connection is waiting while no handler runs for it: nothing has arrived, or a header block that is not
// complete. Waiting connections are closed in this order: the oldest that never had a complete request, then
// the one that has been idle for longest. Clients expect that an idle connection may be closed at any time.
//
// Three bounds hold:
//
//   - One peer, which is a user of this machine, an IPv4 address or an IPv6
//     network of 64 bits, may have as many waiting connections as there is free
//     room. A single peer can take half of the connections; n greedy peers leave
//     one part in n+1 to the others.
//   - All connections together have a limit. If each of them has a request in
//     flight, further requests are refused instead of left waiting.
//   - The total size of incomplete header blocks is limited: in memory, many short fields
//     take sixteen times as much as on the wire.
//
// The listeners of a process share one budget: see [Shared]. Each may have seven eighths of what the
// others do not use, so an idle listener takes nothing, and a flooded one cannot take everything.
//
// For HTTP/2, see [Streams].
package connlimit
