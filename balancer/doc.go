// Package balancer balances requests across the upstreams (API servers) of a cluster, with circuit
// breakers, slow start and a retry budget. It does no I/O.
//
// Create a pool with [NewPool], add upstreams with [Pool.Set], and pass on the results of health
// checks with [Pool.SetClass] and [Pool.HalfOpenResult]. For each request, call [Pool.Pick], send the
// request, and call [Attempt.Report] and [Attempt.Done]. To retry, check the budget with
// [Pool.Retry], and pick again with the failed upstream in [Request.Tried].
//
// # Selection
//
// A pool ranks its members by health [Class] and breaker state, and applies the [Policy] to the
// best-ranked ones. The default policy, sticky, balances clients instead of requests. API servers'
// caches lag by different amounts, so a client that alternated could see older state after newer state.
// A new client goes to the member with the fewest, and clients that do not write move to even them out.
// They do not move to a member that has recently failed their requests: see [Pool.Avoid].
// If the pool's owner calls [Pool.ObserveLatency], clients also prefer a member that is clearly faster.
//
// During a control plane upgrade, a pool uses one [Version] at a time. A request goes to an older
// version in only two cases:
//
//   - Every member of the pool's version or newer is draining, or worse than Suspect.
//   - The request has failed at the last such member, which is Suspect or has an open breaker.
//
// A member that responds with Retry-After is paused, for one client or for all. It still gets client
// requests, but none that originate in kuberelay.
//
// # Circuit breakers
//
// The breakers are built on sony/gobreaker. One opens by its counts of failures, or by [Pool.OpenBreaker].
// Its member is then used only if there is no other. A half-open breaker is tested by the pool's owner,
// never by client requests. A member that recovers from being down starts with a closed breaker.
//
// # Performance
//
// Picking a member and reporting a success do not allocate, and take a lock only for a sticky
// binding or a pause. Their cost depends neither on the number of requests in flight nor on that of clients.
package balancer
