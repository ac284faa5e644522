// Package balancer chooses which upstream of a cluster gets a request.
//
// A [Pool] ranks its members by their class and their circuit breaker, and chooses among the best
// members by a policy. For that it tracks short requests in flight, streams, outcomes, which
// identity is bound to which member, and the share of retries in the traffic.
//
// The default policy, sticky, binds an identity to one upstream. The API servers of a cluster
// differ slightly: their watch caches lag, and their informers learn of a CRD or a role at
// different times. A client that stays with one server never sees older state after newer state. So
// load never moves a client. Load is spread only between clients, or by the other policies.
//
// While versions differ, a request goes to an older version only if every member of the pool's
// version or a newer one is draining or worse than Suspect, or if the request has failed at the last
// such member and that member is Suspect or has an open breaker.
//
// A member that has answered with Retry-After is paused, for all clients or for one. It gets
// clients' requests, but nothing that kuberelay sends on its own.
//
// The circuit breakers are built on sony/gobreaker. A member with an open breaker is used only if
// there is no other member. A half-open breaker is tested only by the health probe, never by a
// client's request. When a member recovers from being down, its breaker is closed.
//
// Choosing a member and reporting a success allocate nothing, and take a lock only to look up a
// sticky binding or a pause, so the cost of a request does not depend on how many are in flight.
package balancer
