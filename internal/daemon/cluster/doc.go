// Package cluster manages the API servers of one cluster. It finds them in the kubeconfig, in the
// configuration and by discovery. It checks that they are healthy and belong to the cluster, and
// updates the balancer's pool and the connections accordingly.
//
// The package knows neither the requests in flight nor this host's peers. It reaches both through
// [Hooks].
//
// docs/failover.md has what a user sees. The rest is here, with the default times.
//
// # DNS names
//
// A name is looked up every 5 s, and whenever a server fails. Once it has had two IPv4 or two IPv6
// addresses, each address is a server, and they replace the name as soon as one of them works. The
// first 32 addresses of each family are used. While only one family works, the other is left out.
//
// An address that has left DNS gets new requests for another 30 s, if it works and its certificate
// is verified. A name that does not resolve is tried at its last address: for 2 s, or after an error
// of the name server until 45 s after the cluster's last response. Open connections stay when a name
// no longer resolves, or a certificate no longer verifies.
//
// # Verification
//
// Package verify decides which addresses belong to the cluster. This package ends an address's
// verification when the server closes the probes' connection, refuses a connection, or becomes DOWN.
//
// # Versions
//
// A server's version is read before it gets requests, and after each restart. A server with
// --emulated-version counts as the version that it emulates, and one of unknown version matches
// every version. The pool stays with its version until no server of that version is READY, or a
// request has failed at all of them. Hedges and shared watches keep to that version too, and open
// streams do not move. Package balancer says when an older version is used.
//
// # Requests of kuberelay's own
//
// Package health has the rates of probes, and package forward those of retries. This is everything
// else that a cluster gets besides its clients' requests. The first group waits while a server is
// paused by Retry-After. A response about a pod, a service, an aggregated API, an eviction or one
// resource's watch cache pauses no server.
//
//   - A lookup of servers, every 30 s. After a failure, the pauses double from 2 s.
//   - A lookup of API groups: three requests every 5 minutes, or at most every 2 s for watches of an
//     unknown group. After a failure, the pauses double from 5 s.
//   - Hedges, second connections, and retries after an error response.
//   - Resumed streams, each tried for up to 30 s. Before that, a list of one object each second
//     for each resource and server, to notice a restored etcd.
//   - A list of one object of a watched custom resource, at each other READY server after its
//     restart and every 10 minutes; 50 a second in all.
//   - Shared watches, in place of their clients' own.
//   - For a client with listNamespaces and a pattern, a watch of all namespaces' metadata, which is
//     replaced every 15 s.
//   - Two requests for a followed log's last lines at each end, and a get of the pod when a log
//     without lines is resumed.
//
// These do not wait:
//
//   - The request for the UID: twice a second while writes wait for a proof, and when the
//     kubeconfig has changed.
//   - The list that precedes such a watch of namespaces, and the last lines at the start of a log
//     with --tail=0 or --since.
//   - A check for a client's request: after a 401 of unclear origin, for a write that needs a
//     second verb, and when a host has ended a stream.
//   - A stream's original query, once, if a server refuses the added allowWatchBookmarks or
//     timestamps.
//   - A lookup of the pod for kuberelay forward, which waits only after a 429 of its own: one a
//     second for each target when clients connect, and five while one waits for a pod.
//
// # Exec plugins
//
// A plugin, or a request for a token, runs one at a time: every 5 s after a 401, and with pauses of
// 1 s after a failure. In kuberelay serve those grow to 10 s, and to 60 s for a configured credential.
//
// Probes and lookups never restart a user's plugin that has failed, because it may open a browser.
// The next request of a client does. The exceptions are a cluster of kuberelay serve, and a 401:
// then the plugin runs with pauses that double from 5 s to 10 minutes. While no server is READY, no
// lookup is sent with a credential that was refused. A probe that lacks a credential only because
// the proxy rests changes no state.
package cluster
