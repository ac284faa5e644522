// Package balancer chooses, for one cluster, which upstream gets a request.
//
// A [Pool] ranks its members by their class and their circuit breaker and
// chooses among the best by policy. To do so, it keeps track of short requests
// in flight, streams, outcomes, which identity is bound to which member, and
// the share of retries in the traffic.
//
// The default policy, sticky, binds an identity to one upstream. API servers of
// one cluster differ a little (their watch caches lag, their informers learn of
// a CRD or a role at different times), and a client that stays on one never
// sees older state after newer. So no load moves a client: load is spread between
// clients, or by the other policies.
//
// A member that has answered with Retry-After is paused: it gets clients' requests,
// but nothing that kuberelay sends on its own.
//
// Circuit breakers are sony/gobreaker's. While one is open, its member is used
// only if there is no other; a half-open one is tested only by the active
// health probe, never by a client's request. When a member recovers from being
// down, its breaker is closed.
//
// Choosing a member and reporting a success take no lock and allocate nothing,
// so the cost of a request does not depend on how many are in flight.
package balancer
