// Package stream keeps a client's watch or followed log going while the API
// servers behind it come and go.
//
// It is the part that needs no network: which query goes to the next API
// server, which bytes of its answer the client gets, and whether the stream can
// go on at all without an event, or a line, that is lost, doubled or out of
// order. The caller sends the requests, reads the answers and writes to the
// client.
package stream
