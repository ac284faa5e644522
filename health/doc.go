// Package health keeps one state for each upstream (API server) of a cluster:
// READY, SUSPECT, DEGRADED, DOWN or MISCONFIGURED.
//
// Two sources feed it. Active probes ask every upstream for /readyz, and for
// /livez if it is not ready
// (https://kubernetes.io/docs/reference/using-api/health-checks/). Passive
// observations come from the data path, which notices a refused connection long
// before the next probe. A [Group] has one goroutine for each upstream, which
// owns that upstream's state machine; a [Prober] sends the probes.
//
// The package only determines states. The balancer decides what a state means
// for a request.
//
// docs/failover.md has what a user sees. The rest is here, with the default times.
//
// # States
//
//   - A 429 passes, unless the check was failing.
//   - A server is DOWN after two refused connections, or after three probes that got no
//     connection or lost it. Probes that time out count only while another server works;
//     otherwise the server is DEGRADED.
//   - A server that is shutting down is DEGRADED, and keeps its streams until it ends them.
//   - A silent server loses its reads and watches after half or all of a probe's timeout.
//     judge.go has that rule, and docs/adr/0032 its reasons.
//   - Where connections are slow, a probe gets three times as long as a connection takes.
//
// # How often a server is probed
//
// Probes have a connection of their own. A server gets one every 2 s, two a second while its state
// changes, and one at once after a refused connection, but at most ten a second. The pauses grow to
// 10 s for a DOWN server, and to 30 s for one that refuses the credential. In three cases, pace.go
// limits the probes of the whole group:
//
//   - After a 429 there is one in 4 s, and with each further 429 half as many, down to one in
//     30 s. That ends after a minute without a 429. A server at which a request waits or fails is
//     still probed.
//   - With more than three servers, those that no client uses share the probes of three. In
//     kuberelay serve, only the addresses of a DNS name do.
//   - While the group rests, there is one in 31 s: see [Group.Rest].
//
// The last two do not apply if an operator has configured another interval.
package health
