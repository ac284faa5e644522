package cluster

import (
	"crypto/x509"
	"errors"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

// failoverLog decides when to log the failover summary, a line that says whether the cluster has failover.
// The summary describes the cluster's topology, so it is not repeated when a server fails or recovers.
type failoverLog struct {
	due    atomic.Bool // discovery has a new result, or a server has worked for the first time
	logged atomic.Pointer[string]
}

// logFailover logs the failover summary if it is due, and differs from the last one.
func (c *Cluster) logFailover() {
	if !c.failover.due.Load() {
		return
	}
	line, available := c.describeFailover((*member).worksNow)
	if line == "" {
		return
	}
	c.failover.due.Store(false)
	if last := c.failover.logged.Swap(&line); last == nil || *last != line {
		c.log.Info(line)
	}
	if available {
		c.explainSticky()
	}
}

// failoverHint returns a suffix for the message of a 503, which says why there was no other server to try.
// It is empty if the user has disabled discovery, or if the upstreams are hosts.
func (c *Cluster) failoverHint() string {
	line, available := c.describeFailover(func(m *member) bool { return m.worked.Load() })
	result := c.discovery.Result()
	if available || line == "" || result == endpoints.Disabled || result == endpoints.Hosts {
		return ""
	}
	return "; " + line
}

// describeFailover returns the failover summary, and whether failover is available. works decides which
// members count as working. The line is empty until discovery and the first probes have finished.
func (c *Cluster) describeFailover(works func(*member) bool) (line string, available bool) {
	f := endpoints.Failover{
		Discovery: c.discovery.Result(), Listed: c.discovery.Found().All(), Flags: c.personal,
	}
	if f.Discovery == endpoints.Pending && c.identity.Load().CredentialFails() {
		f.Discovery = endpoints.Failed
	}
	if f.Discovery == endpoints.Pending {
		return "", false
	}
	for id, m := range c.members.all() {
		// Skip a DNS name whose addresses are members themselves, so that no server counts twice.
		if m.relayed() || m.leaving || c.names.Addresses()[id] != nil {
			continue
		}
		if !m.worked.Load() && m.probes.Load() < 2 { // a first probe may just have been slow
			return "", false
		}
		f.Addresses = append(f.Addresses, endpoints.Address{
			ID: id, Discovered: m.source == admin.SourceDiscovered, Works: works(m), Expected: m.worked.Load(),
			WrongName: errors.As(m.lastProbe.Load().Err, new(x509.HostnameError)),
		})
	}
	return f.Describe()
}

// recordForFailover records a probe's result for the failover summary.
func (c *Cluster) recordForFailover(m *member, r health.Result) {
	m.lastProbe.Store(r)
	if m.worksNow() && !m.worked.Swap(true) {
		c.failover.due.Store(true)
	}
	m.probes.Add(1)
	c.logFailover()
}

// worksNow reports whether the latest probe has passed, or found the server running but not ready.
func (m *member) worksNow() bool {
	kind := m.lastProbe.Load().Kind
	if kind == health.NotReady {
		return !m.onStandby()
	}
	return kind == health.Pass
}
