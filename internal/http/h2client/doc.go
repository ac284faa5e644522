// Package h2client is an HTTP/2 client for one server. It is made for watches and followed
// logs, whose responses are long and mostly silent. It also sends other requests whose body fits
// into one frame.
//
// A stream that waits has neither a goroutine nor a buffer: see [Body.OnReady]. A
// connection has one goroutine that reads, and one that writes while there is
// something to write. Nothing else waits for the network, so a stream that nobody
// reads delays no other.
//
// What streams keep for their readers is bounded (window.go, budget.go). Large windows are given out
// only from the first half of a bound, which is 11 at a time for one client. The rest is for streams
// that have become quiet, since a window cannot be taken back.
//
// Source: RFC 9113. Frames and header compression are those of golang.org/x/net.
package h2client
