package enforce

import (
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Adopt activates the access rules and clusters that were built from a configuration. Decisions and users'
// UIDs may have changed during the build, so Adopt applies them again. It takes the access rules by value,
// because other goroutines may be reading the original.
func (e *Enforcer) Adopt(cfg *config.Configuration, a accesscontrol.Access, clusters []*cluster.Cluster) {
	a.Directory.Revoked(e.o.Store.Snapshot().Records()).ResolveUsers(lookupWaitOfReload, e.recheck)
	defer e.resolveRevoked(lookupWaitOfDecision) // for the names that are revoked below
	e.deciding.Lock()
	defer e.deciding.Unlock()
	before := e.clusters.Swap(&clusters)
	e.Grants.Configure(cfg)
	a.Directory, _ = a.Directory.Renewed(e.o.Users)
	a.Granted = e.Grants.Refresh()
	renamed := e.followRenames(cfg)
	e.rememberRemoved(cfg, &a)
	e.matches = sync.OnceValue(func() *matchIndex { return indexMatches(cfg) })
	recorded := e.fillRecords(a.Directory)
	e.config = cfg
	for name := range a.Clients {
		e.named.Store(name, nil)
	}
	e.publish(&a, true, operator.Identity{})
	if renamed || recorded {
		e.Apply()
	}
	for _, c := range clusters {
		if before != nil && !slices.Contains(*before, c) {
			c.SetDrained(e.o.Store.Drained(c.Config().Name))
		}
	}
}

// WasClient reports whether any configuration of this process has had a client of that name.
func (e *Enforcer) WasClient(name string) bool {
	_, was := e.named.Load(name)
	return was
}

// UpdatePeers tells gossip which clusters, upstreams and clients there are now, and applies what
// the peers have decided about them earlier.
func (e *Enforcer) UpdatePeers() {
	if !e.Peers.Enabled() {
		return
	}
	defer e.resolveRevoked(lookupWaitOfDecision)
	e.deciding.Lock()
	defer e.deciding.Unlock()
	names := e.o.Access.Load().Directory.PersonalNames()
	for name := range e.named.Range {
		names = append(names, name.(string))
	}
	e.Peers.Know(*e.clusters.Load(), names)
	e.Peers.LogUnsent(e.Commit())
	e.Peers.ObserveAll()
}
