// Package forward sends an admitted request to an API server, and passes the response back to the
// client. The package does not know who the client is: each [Request] carries the rules that apply
// to it (rules.go).
//
// Start reading at forward.go. Its loop sends the request to the upstream that the balancer
// chooses (tries.go). It tries another upstream if the outcome table (outcome.go) and the retry rules
// (retry.go) allow that. response.go and upgrade.go then pass the response on.
//
// A watch or a followed log may need that loop more than once, and long after its handler has
// returned. Package resume runs the loop through a [Source].
//
// docs/failover.md says which requests are sent again. The rest is here, with the defaults.
//
// # Limits of retries
//
//   - A request is sent at most three times, and within 10 s of its arrival unless its upstream has
//     died or is silent. Hedges count, and an attempt that the upstream has not processed does not.
//     A read is sent once more only if its third upstream goes DOWN, or is the first to lose its
//     connection.
//   - A fault of one connection, or of this host, is first retried at the same upstream
//     (tries.avoidUpstream).
//   - A request leaves silent upstreams that are not DOWN at most twice (maxMoves).
//   - A GET is retried if its response breaks off within the first 32 KiB of an object or a list
//     (readahead.go).
//   - The body of a 401, 429 or 5xx that may lead to a retry has 5 s to arrive.
//   - Retries may amount to a fifth of the requests of the last 10 s, and 30 are always allowed.
//     That budget is for the errors of living upstreams: every read that a dead one held is sent
//     again.
//   - On a shared listener, each client may retry a fifth of its own requests, and may use 15 of
//     those 30. Its repeated failures at an upstream only trigger probes.
//
// # Stand-ins
//
// Under the policy sticky, another upstream may stand in for the client's own: for a hedge, the
// retry of a read, a shared watch or a resumed stream. A 4xx from a stand-in never reaches the
// client, because the stand-in may lag; after a retry, the client gets 503 with Retry-After instead.
// But a stand-in may also be ahead, so a hedged read can succeed while the client's own upstream
// would still refuse it.
//
// If an upstream that lost to a hedge stays silent for another second, and answers no other request
// either, the health checks are told, even if its probes pass (hedge_loser.go).
//
// # Dead connections
//
// A read that stays unanswered on a reused connection is repeated over a new one, one at a time for
// each client and two for each upstream (reconnect.go).
// At first that holds only for cheap reads: single objects, lists with
// a limit of up to 500, discovery and logs. If the new connection is no faster, the upstream is
// merely slow, and cheap reads are not repeated there for the next 10 minutes. Once the probes show
// that old connections are dead, every read is repeated, except through a proxy subresource. If the
// new connection answers first, the idle connections to that upstream are closed. A repeat that
// fails is followed by another, within the limits above. One that got no connection does not count,
// so the upstream is dialled again every 1.5 s while the read waits.
//
// A write is never repeated in this way. Package h1 says which connections it takes.
//
// # When no upstream is available
//
// The last try uses an open connection to the kubeconfig's server if there is one. Otherwise it
// connects by that server's name, and skips the addresses of other clusters. Requests that arrive
// together share one attempt to connect. A host leaves the last try out if its caller or its relay
// has another way to the cluster.
//
// While a request then waits for an upstream, all are probed four times a second. A 403 from a
// server that is still starting is held in the same way. Once the outage has lasted 10 s, the 503
// follows the last try at once, so that kubectl finishes its retries before its own timeout.
// Nor does a request wait if all upstreams are MISCONFIGURED, or if none has ever been READY and
// there is no relay.
//
// # Answers of other requests
//
// An error without any Audit-Id, as load balancers send, is passed on, although an answer with
// another ID is not. Neither connection is used again. If a client of a single listener repeats
// its own Audit-Id, each repetition gets a new connection.
package forward
