// Package health checks the upstreams (API servers) of a cluster, and keeps a [State] for each:
// READY, SUSPECT, DEGRADED, DOWN or MISCONFIGURED. Package balancer routes requests by these states.
//
// Create a group with [NewGroup] and a [Prober], usually from [NewHTTPProber]. Add upstreams with
// [Group.Set], call [Group.Run], and receive state changes through [Options.OnTransition].
//
// Active checks probe /readyz, and also /livez if a server is not ready
// (https://kubernetes.io/docs/reference/using-api/health-checks/). For passive checks, report the
// outcomes of client requests to [Group.Observe]. They reveal a failure before the next probe would.
//
// docs/how-failover-works.md describes the states, thresholds and probe intervals. The sections below add
// details.
//
// # States
//
//   - A 429 counts as a success, unless the check was already failing.
//   - A server that accepts connections but times out becomes DOWN only while another server
//     responds. Otherwise it is DEGRADED, and stays in use.
//   - A server that is shutting down is DEGRADED, and keeps its streams until it closes them.
//   - Reads and watches can move away from an unresponsive server after half of a probe's timeout.
//     See outlier.go for the rule, and docs/adr/0032 for the reasons.
//   - A server that has lost etcd is DEGRADED, and traffic leaves it if another is healthy: see etcd.go.
//   - Passthrough connections leave a failed server by rules of their own: see passthrough.go.
//   - On a slow network, the probe timeout grows to three times the time that connecting takes.
//
// # Probe rate
//
// Each upstream has a worker goroutine, which probes it over a dedicated connection. Probes are
// more frequent while the state is changing, and back off exponentially while the server is DOWN or
// MISCONFIGURED. In three cases, ratelimit.go also limits the probes of the whole group:
//
//   - After a 429, the group backs off exponentially. A slow or failed request still triggers a probe.
//   - In a large group, the servers that no client uses share a fixed rate: see [Options.Unused].
//     kuberelay serve applies this only to the addresses of a DNS name.
//   - In idle mode: see [Group.Rest].
//
// kuberelay disables the last two if the probe interval is not the default.
package health
