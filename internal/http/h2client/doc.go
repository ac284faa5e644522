// Package h2client is an HTTP/2 client for one server. It is made for watches and followed
// logs, whose responses are long and mostly silent. It also sends other requests whose body fits
// into one frame.
//
// A stream that waits has neither a goroutine nor a buffer: see [Body.OnReady]. A
// connection has one goroutine that reads, and one that writes while there is
// something to write. Nothing else waits for the network, so a stream that nobody
// reads delays no other.
//
// What all streams of the process keep for their readers has one bound (budget.go). Streams that are
// being read reserve their windows within it (window.go). At the bound, streams end with [ErrEvicted].
//
// Source: RFC 9113. Frames and header compression are those of golang.org/x/net.
package h2client
