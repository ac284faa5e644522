// Package stream keeps a client's watch or followed log going while the API servers behind it come
// and go.
//
// The package does no network I/O. It decides which query goes to the next API server, which bytes
// of the response the client gets, and whether the stream can be resumed at all without losing,
// repeating or reordering an event or a line. The caller sends the requests, reads the responses
// and writes to the client.
package stream
