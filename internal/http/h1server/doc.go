// Package h1server is the HTTP/1.1 [Server] of the listeners; see docs/adr/0015.
//
// The Server sends a response at once, even if the request's body has not ended. If more than 256 KiB of it
// remain, the connection is closed once the client has finished, has paused for 5 s, or after 30 s. An
// upgrade is the last request on its connection.
package h1server
