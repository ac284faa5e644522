package daemon

import (
	"context"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/frontend"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/status/readiness"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// generation has the parts that were built from one configuration. It is immutable once it is in
// force: a reload builds the next one, which keeps the parts that have not changed.
type generation struct {
	config      *config.Configuration
	hash        string            // of the sections that all hosts should share
	sections    map[string]string // the hash of each section that is compared with the peers'
	changedAt   time.Time         // when one of the sections last changed
	files       configdiff.Files  // the state of the named files when the generation was built
	issuerCAs   issuerCAs
	clusters    []*cluster.Cluster
	byName      map[string]*cluster.Cluster // the same clusters
	grantIndex  readiness.GrantIndex
	credentials map[string]*credential
	shared      map[string]bool // see [credscope.Shared]
	listeners   []*frontend.Listener
	audit       *audit.Log
	access      accesscontrol.Access // as built, without the decisions that the enforcer adds
	adoptedBy   operator.Identity    // see [reloader.expectRecord]

	fresh   fresh             // the new parts
	updates []update          // for the listeners that were kept
	changes []*cluster.Change // of the clusters that were kept
	changed []string          // what is new or different, for operators
	waiting []string          // fields that take effect at the next restart
}

// fresh are the new parts of a generation, which have to be started.
type fresh struct {
	clusters    []*cluster.Cluster
	credentials []*credential
	listeners   []*frontend.Listener
	series      []func() // each creates counters at 0, which a rejected reload must not leave behind
}

// update is the new service of a listener that is kept.
type update struct {
	listener *frontend.Listener
	service  *frontend.Service
}

// cluster returns the named cluster, or nil. Like credential and listener, it can be called on a nil
// generation.
func (g *generation) cluster(name string) *cluster.Cluster {
	if g == nil {
		return nil
	}
	return g.byName[name]
}

func (g *generation) addCluster(c *cluster.Cluster) {
	g.clusters = append(g.clusters, c)
	g.byName[c.Config().Name] = c
}

// credential returns the named credential, or nil.
func (g *generation) credential(name string) *credential {
	if g == nil {
		return nil
	}
	return g.credentials[name]
}

// listener returns a listener that has c's address and is not in taken. Several listeners can have the same
// address if its port is 0; the listener named like c is then preferred.
func (g *generation) listener(c config.Listener, taken []*frontend.Listener) (found *frontend.Listener) {
	if g == nil {
		return nil
	}
	for _, l := range g.listeners {
		if canonical(l.Address()) != canonical(c.Address) || slices.Contains(taken, l) {
			continue
		}
		if found == nil || l.Config().Name == c.Name {
			found = l
		}
	}
	return found
}

// canonical gives both spellings of a Unix socket's address, unix:/PATH and unix:///PATH, one form.
func canonical(address string) string { return strings.Replace(address, "unix://", "unix:", 1) }

// start begins the background work of the new parts.
func (g *generation) start(ctx context.Context) {
	for _, create := range g.fresh.series {
		create()
	}
	for _, c := range g.fresh.clusters {
		c.Start(ctx)
	}
	for _, c := range g.fresh.credentials {
		c.start(ctx)
	}
}

// addr returns the address of the named listener, or nil.
func (g *generation) addr(name string) net.Addr {
	for _, l := range g.listeners {
		if l.Config().Name == name {
			return l.Addr()
		}
	}
	return nil
}

// addrsServing returns the bound addresses of the listeners that serve a cluster.
func (g *generation) addrsServing(cluster string) (all []net.Addr) {
	for _, l := range g.listeners {
		if serves := l.Config().Cluster; serves == cluster || serves == "" {
			all = append(all, l.Addrs()...)
		}
	}
	return all
}

// open opens the new listeners. Their addresses may overlap with those of the old listeners that are
// about to be retired.
func (g *generation) open(ctx context.Context, old *generation) error {
	replaced := slices.DeleteFunc(slices.Clone(old.listeners), func(l *frontend.Listener) bool {
		return slices.Contains(g.listeners, l)
	})
	return openListeners(ctx, g.fresh.listeners, replaced)
}
