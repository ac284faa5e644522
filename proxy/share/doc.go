// Package share lets identical watches of one upstream identity read from one watch at the API
// server.
//
// A topic is a group of identical watches in the cluster's [Hub]. Each client's watch has a [Seat]
// in a topic, and so knows whether identical watches are open. A watch without identical ones reads
// the API server's response to its own request, which is called a direct watch. Identical watches
// read from a feed. A feed is a watch that belongs to no client, and keeps its latest events in a
// ring buffer. A client that the ring cannot serve yet starts with a direct watch, and switches to
// the feed between two events.
//
// A feed never waits for a client, never moves to another API server, and never repeats its
// request. When a feed can no longer serve a client, that client's body ends. The caller then
// resumes the watch as after the loss of an API server, with the client's current credential and
// rights.
//
// See docs/adr/0018-shared-watches.md.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
package share
