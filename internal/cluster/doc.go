// Package cluster manages the API servers of one cluster. It finds them in the kubeconfig, in the
// configuration and by discovery. It checks that they are healthy and belong to the cluster, and
// updates the balancer's pool and the connections accordingly.
//
// The package knows neither the requests in flight nor this host's peers. It reaches both through
// [Hooks].
//
// A "member" is an upstream together with its source and state. "Primary" and "host" have the same
// meaning as in package verify. docs/how-failover-works.md and docs/discovery.md describe the behaviour
// that users see. The sections below add the details.
//
// # Subpackages
//
// Package discovery finds further servers, package testread tests those that pass their probes, and package openwork
// moves requests away from failing ones. Each sees the cluster through interfaces, which the wire_*.go files implement.
//
// # Verification
//
// Package verify decides which addresses belong to the cluster. This package ends an address's
// verification when the server closes the probes' connection, refuses a connection, or becomes DOWN. Open
// connections are kept when a name no longer resolves, or a certificate no longer verifies.
//
// # Versions
//
// A server's version is read before it gets requests, and after each restart. A server with
// --emulated-version counts as the version that it emulates, and one of unknown version matches
// every version. The pool stays with its version until no server of that version is READY, or a
// request has failed at all of them. Hedges and shared watches keep to that version too, and open
// streams do not move. Package balancer says when an older version is used.
//
// # Requests that kuberelay originates
//
// Package health documents probes, and package forward documents retries. All other requests that kuberelay
// adds are listed here. The first group is suspended while a server is paused by Retry-After. A Retry-After
// from a pod, a Service, an aggregated API, an eviction or one resource's watch cache does not pause the
// server.
//
//   - Server discovery.
//   - API group discovery, also for watches of an unknown group.
//   - Hedges, second connections, and retries after an error response.
//   - A GET of /api at each other READY server after a 401 for a configured credential.
//   - Resumed streams. To detect a restored etcd, they are preceded by a list of one object.
//   - A list of one object of a watched custom resource, at each other READY server after its
//     restart and at intervals.
//   - Shared watches, in place of their clients' own.
//   - For a client with listNamespaces and a pattern, a watch of all namespaces' metadata.
//   - Two requests for a followed log's last lines at each end, and a get of the pod when a log
//     without lines is resumed.
//
// These are not suspended:
//
//   - The UID request, while writes wait for verification, and when the kubeconfig has changed.
//   - A probe with a refused credential, while the others omit it: see probe_anonymous.go.
//   - Test reads, which obey only their own Retry-After: see package testread.
//   - The list that precedes such a watch of namespaces, and the last lines at the start of a log
//     with --tail=0 or --since.
//   - A check for a client's request: after a 401 of unclear origin, for a write that needs a
//     second verb, and when a host has ended a stream.
//   - A stream's original query, once, if a server refuses the added allowWatchBookmarks or
//     timestamps.
//   - The pod lookup of kuberelay forward, which backs off only if it gets 429 itself.
//
// # Exec plugins
//
// Only one plugin run or token request is in progress at a time. It is repeated after a 401, or if it fails.
//
// Probes and discovery never rerun a user's plugin that has failed, because it may open a browser. Only the
// next client request does. In kuberelay serve, and after a 401, they do rerun it, with exponential backoff.
// While the status shows no READY server, discovery does not use a credential that was rejected.
// A probe that lacks a credential only because of idle mode changes no state.
package cluster
