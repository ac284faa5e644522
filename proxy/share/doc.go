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
// A feed never waits for a client, never moves to another API server, and never repeats its request. When a
// feed can no longer serve a client, that client's body ends. The caller then resumes the watch as after the
// loss of an API server, with the client's current credential and permissions.
//
// See docs/adr/0018-shared-watches.md.
//
// This package is part of kuberelay's implementation; to embed kuberelay, use package daemon.
//
// # Rules
//
// Identical watches may differ in their resource version, timeout and bookmarks, in trace headers,
// and in User-Agent, Accept-Encoding, Audit-ID, X-Forwarded-For, Kuberelay-Via, Kubectl-Command and
// Kubectl-Session.
//
//   - The second watch of a topic starts the feed, and the first watch joins it.
//   - A feed keeps the events of the last 75 s, up to 4 MiB. A new watch joins it if it is behind
//     by at most half of that.
//   - A watch that begins at an older version, or with initial events, is direct until it has
//     caught up. If nothing changes, that takes until the next bookmark.
//   - A slow client leaves the feed, catches up alone, and joins again.
//
// Identical watches go to the same server under every balancing policy. The exception is a watch
// that may begin with a cached state, because another server's cache may be older: one with
// resourceVersion=0, or with neither a version nor sendInitialEvents.
package share
