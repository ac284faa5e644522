package cluster

import (
	"slices"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// UID returns the cluster's UID, or else whether the credential may not read it. Both results are zero until a
// server has responded to that credential.
func (c *Cluster) UID() (uid string, hidden bool) { return c.identity.Load().UID() }

// Report returns what this host tells its own clients about a cluster, without the list of hosts. readyAtPeer reports
// whether a peer that could take those clients sees the server with the given [gossip.UpstreamID] as READY.
func (c *Cluster) Report(readyAtPeer func(key string) bool) hosts.Report {
	r := hosts.Report{Cluster: c.name, Latency: c.meanLatency()}
	r.UID, r.UIDHidden = c.reportedUID()
	servers := c.activeServers()
	passes := slices.ContainsFunc(servers, func(s health.Status) bool { return s.State == health.Ready })
	ready := slices.ContainsFunc(servers, func(s health.Status) bool { return c.reported(s).State == health.Ready })
	unprobed := !slices.ContainsFunc(servers, func(s health.Status) bool { return !s.LastProbe.IsZero() })
	switch {
	case c.pool.Eligible() == 0:
		r.Problem = hosts.CutOff
	case r.UID == "" && !r.UIDHidden && (ready || unprobed):
		r.Problem = hosts.Unidentified
	case !passes:
		r.Problem = hosts.Degraded
	case !ready && c.anyServer(readyAtPeer):
		// Only the credential of the health checks is refused. Hosts usually share it, and if all of them reported
		// that, proxies would neither learn of other hosts nor leave a drained one.
		r.Problem = hosts.ProbeCredential
	}
	return r
}

// reportedUID is like [Cluster.UID]. But a host that has started without a working credential reports what it has
// saved for the same URL and CA, so that proxies go on sending it writes.
func (c *Cluster) reportedUID() (uid string, hidden bool) {
	id := c.identity.Load()
	uid, hidden = id.UID()
	if uid != "" || hidden || !id.CredentialFails() {
		return uid, hidden
	}
	if discovery.VerifiesCerts(c.kubeconfig.Endpoint()) && !c.hooks.SharesCA() {
		uid = id.cachedUID
	}
	return uid, uid == ""
}

// anyServer reports whether is returns true for the key of some upstream.
func (c *Cluster) anyServer(is func(key string) bool) bool {
	for _, key := range c.Keys() {
		if is(key) {
			return true
		}
	}
	return false
}
