package cluster

import (
	"slices"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// UID returns the cluster's UID, or else whether the credential may not read it. Both results are zero until a
// server has responded to that credential.
func (c *Cluster) UID() (uid string, hidden bool) { return c.identity.Load().UID() }

// Peers says what gossip shows of the peers that could take a listener's clients.
type Peers interface {
	// SeeReady reports whether one of them sees the server with the given [gossip.UpstreamID] as READY.
	SeeReady(key string) bool
	// KnowUID reports whether one of them knows the UID of its cluster with the given name.
	KnowUID(cluster string) bool
}

// Report returns what this host tells its own clients about a cluster, without the list of hosts.
func (c *Cluster) Report(peers Peers) hosts.Report {
	r := hosts.Report{Cluster: c.name, Latency: c.meanLatency()}
	r.UID, r.UIDHidden = c.UID()
	if r.UID == "" && !r.UIDHidden && c.identity.Load().CredentialFails() {
		// This host has started without a working credential. Proxies send no writes to one that names no cluster.
		r.UID = c.CachedUID()
		r.UIDCached = r.UID != ""
		r.UIDHidden = r.UID == ""
		if r.UIDHidden && peers.KnowUID(c.name) {
			r.Problem = hosts.ProbeCredential // otherwise a new proxy would conclude that the cluster hides its UID
		}
	}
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
	case !ready && c.anyServer(peers.SeeReady):
		// Only the credential of the health checks is refused. Hosts usually share it, and if all of them reported
		// that, proxies would neither learn of other hosts nor leave a drained one.
		r.Problem = hosts.ProbeCredential
	}
	return r
}

// CachedUID returns the UID that an earlier process has saved for the same URL and CA, if the credential does not work
// and that CA identifies the cluster. Otherwise it returns "".
func (c *Cluster) CachedUID() string {
	id := c.identity.Load()
	if !id.CredentialFails() || !discovery.VerifiesCerts(c.kubeconfig.Endpoint()) || c.hooks.SharesCA() {
		return ""
	}
	return id.cachedUID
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
