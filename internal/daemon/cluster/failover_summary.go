package cluster

import (
	"crypto/x509"
	"errors"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

// failoverLog keeps the line about failover rare. The line describes the cluster's layout, so a
// server that fails or comes back does not repeat it.
type failoverLog struct {
	due    atomic.Bool // discovery has a new result, or a server has worked for the first time
	logged atomic.Pointer[string]
}

// logFailover logs whether the cluster has failover, if that is due, known and new.
func (c *Cluster) logFailover() {
	if !c.failover.due.Load() {
		return
	}
	line, _ := c.describeFailover((*member).worksNow)
	if line == "" {
		return
	}
	c.failover.due.Store(false)
	if last := c.failover.logged.Swap(&line); last == nil || *last != line {
		c.log.Info(line)
	}
}

// failoverHint is the end of a 503's message. It says why there was no other server to try, unless
// the user has chosen that.
func (c *Cluster) failoverHint() string {
	line, available := c.describeFailover(func(m *member) bool { return m.worked.Load() })
	if result := c.discovery.result.load(); available || line == "" || result == endpoints.Disabled || result == endpoints.Hosts {
		return ""
	}
	return "; " + line
}

// describeFailover is [endpoints.Failover.Describe]. The line is empty until discovery and the first
// probes have ended.
func (c *Cluster) describeFailover(works func(*member) bool) (line string, available bool) {
	f := endpoints.Failover{Discovery: c.discovery.result.load(), Listed: c.discovery.found.load().addresses, Flags: c.personal}
	if f.Discovery == endpoints.Pending {
		return "", false
	}
	for id, m := range c.roster.all() {
		if m.relayed() || m.leaving || c.names.addresses.load()[id] != nil { // a name's addresses count in its place
			continue
		}
		probe := m.lastProbe.load()
		if !m.worked.Load() && m.probes.Load() < 2 { // a first probe may just have been slow
			return "", false
		}
		f.Addresses = append(f.Addresses, endpoints.Address{
			ID: id, Discovered: m.source == admin.SourceDiscovered, Works: works(m), WrongName: errors.As(probe.Err, new(x509.HostnameError)),
		})
	}
	return f.Describe()
}

// recordForFailover records a probe's result for the line about failover.
func (c *Cluster) recordForFailover(m *member, r health.Result) {
	m.lastProbe.store(r)
	if m.worksNow() && !m.worked.Swap(true) {
		c.failover.due.Store(true)
	}
	m.probes.Add(1)
	c.logFailover()
}

func (m *member) worksNow() bool {
	kind := m.lastProbe.load().Kind
	return kind == health.Pass || kind == health.NotReady
}
