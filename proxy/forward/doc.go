// Package forward sends an admitted request to an API server, and passes the response back to the
// client. The package does not know who the client is: each [Request] carries the rules that apply
// to it (rules.go).
//
// Start reading at forward.go. Each turn of its loop has four steps: choose an upstream (pick.go), authorize the
// request for it, send it, and decide from the outcome (outcome.go) whether another attempt follows (retry.go).
// response.go and upgrade.go then pass the response on, or failure.go makes an error response. avoid.go says which
// upstreams each choice avoids, and steering.go may replace the balancer's choice.
//
// # Where another attempt is sent
//
// While an attempt waits for its response:
//
//   - exchange.do (hedge.go) sends a late read to a second upstream.
//   - exchange.reconnect (reconnect.go) repeats it over a new connection.
//
// After an attempt, in this order:
//
//   - exchange.nextAttempt (retry.go) retries as decideRetry says, from the outcome and the history.
//   - exchange.retryRefused (refused_credential.go) takes a 401 to a server that accepts the credential.
//   - exchange.rescue (rescue.go) takes a read's server error to other servers.
//
// These run the whole loop again:
//
//   - [Source.Reopen] and [Source.Repeat], for package resume: a watch or a followed log may need that
//     long after its handler has returned.
//   - [Write.Repeat] and [Write.RepeatAfterWebhookError], for package writeretry.
//
// kuberelay's own requests have a shorter loop, [Call.Send].
//
// docs/failover.md says which requests are sent again, and how often. retry_decision.go has those limits, and package
// balancer the retry budget. That budget is for the errors of running upstreams: every read in flight at a dead one is
// retried. readahead.go allows the retry of a GET whose response is aborted near its start.
//
// # Secondary upstreams
//
// Under the sticky policy, each client is bound to a primary upstream. A secondary one may serve a
// hedge, the retry of a read, a shared watch or a resumed stream. Its 4xx never reaches the client,
// because it may lag; after a retry, the client gets 503 with Retry-After instead. A secondary may
// also be ahead, so a hedged read can succeed while the primary would still refuse it.
//
// If an upstream that lost to a hedge then responds to no request, that is reported to
// the health checks, even if its probes pass (hedge_loser.go). Meanwhile the client's writes wait
// (hedge_writes.go).
//
// # Dead connections
//
// A read that gets no response on a reused connection is repeated over a new one (reconnect.go). An
// upstream gets only a few such repeats at a time, and one of each client. At first only cheap reads
// are repeated: single objects, lists with a small limit, discovery and logs. If the new
// connection is no faster, the upstream is merely slow, and the client's cheap reads are not repeated
// there for a while. Once probes or pings show that old connections are dead, every read is repeated,
// except through a proxy subresource.
//
// If the new connection responds first, the idle HTTP/1.1 connections to that upstream are closed, and
// the HTTP/2 connections have to respond to a ping before their next request. A repeat
// that fails is followed by another, within the limits of retries. One that got no connection does not
// count, so the upstream is dialled repeatedly while the read waits.
//
// A write is never repeated in this way. Package httpclient says which connections it takes.
//
// # When no upstream is available
//
// The fallback uses an open connection to the kubeconfig's server if there is one. Otherwise it
// connects by that server's name, and skips the addresses of other clusters. Requests that arrive
// together share one attempt to connect. A host skips the fallback if its caller or its relay
// has another way to the cluster.
//
// While a request then waits for an upstream, all are probed more often. A 403 from a
// server that is still starting is held in the same way. In a long outage, the 503
// follows the fallback at once, so that kubectl finishes its retries before its own timeout.
// Nor does a request wait if all upstreams are MISCONFIGURED, or if none has ever been READY and
// there is no relay.
//
// # Mismatched responses
//
// A response with another request's Audit-Id is never passed on. An error response without any
// Audit-Id, as load balancers send, is passed on. The connection is not reused, except for HTTP/2 in the
// second case. If a client of a single listener repeats its own Audit-Id, no HTTP/1.1 connection carries it twice.
package forward
