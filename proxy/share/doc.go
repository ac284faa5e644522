// Package share lets identical watches of one upstream identity read from one
// watch at the API server.
//
// Each client's watch has a [Seat] at a topic of the cluster's [Hub], and so
// knows whether identical watches are open. A watch that is alone reads the API
// server's answer to its own request. Identical watches read from a feed: a watch that
// belongs to no client, and whose latest events are kept in a ring. A client that the ring
// cannot serve yet has a watch of its own, and changes over between two events.
//
// A feed never waits for a client, never moves to another API server, and never
// repeats its request. When it cannot serve a client any longer, that client's
// body ends, and the caller continues the watch as after the loss of an API
// server: with the credential and the rights that the client has then.
//
// See docs/adr/0018-shared-watches.md.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package share
