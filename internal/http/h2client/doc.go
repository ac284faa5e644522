// Package h2client is an HTTP/2 client for one server. It is made for watches and followed
// logs, whose responses are long and mostly silent. It also sends short requests whose body is in
// memory. For those, the caller chooses the connection from a [State].
//
// A stream that waits has neither a goroutine nor a buffer: see [Body.OnReady]. A
// connection has one goroutine that reads, and one that writes while there is
// something to write. Nothing else waits for the network, so a stream that nobody
// reads delays no other.
//
// The buffers of all streams in the process share one memory bound (budget.go). Streams that are being read
// reserve their windows within it (window.go). At the bound, streams end with [ErrEvicted].
//
// Source: RFC 9113. Frames and header compression are those of golang.org/x/net.
package h2client
