package cluster

import (
	"context"
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// newRoute makes the data path's view of a cluster.
func newRoute(c *Cluster) *forward.Cluster {
	route := forward.NewCluster(c.name, c.pool, c)
	route.Credentials = c.kubeconfig
	route.Groups = c.groups
	route.Hosts = &c.hosts.upstreams
	route.Watches.Count = func(watches, clients int) { c.metrics.SharedWatches(c.name, watches, clients) }
	route.Mark = hosts.NewMark()
	route.UserAgent = c.kubeconfig.Endpoint().UserAgent
	route.Configure(routeSettings(c.config.Load()))
	return route
}

func routeSettings(c *config.Cluster) forward.Settings {
	return forward.Settings{Streams: c.Streams, Hedge: c.Hedge}
}

// Endpoint implements [forward.Upstreams].
func (c *Cluster) Endpoint() *auth.Endpoint { return c.kubeconfig.Endpoint() }

// RefusesOwnCredential implements [forward.Upstreams].
func (c *Cluster) RefusesOwnCredential(id string) bool {
	return c.member(id).reportedState(health.Ready) != health.Ready
}

// ReadyServers implements [forward.Upstreams].
func (c *Cluster) ReadyServers() (ready []upstream.Ready) {
	for _, s := range c.activeServers() {
		if m := c.member(s.ID); m != nil && s.State == health.Ready {
			ready = append(ready, upstream.Ready{Upstream: m.upstream, Restarts: int(m.restarts.Load())})
		}
	}
	return ready
}

// Observe implements [forward.Health]: it passes the outcome of a request to the health group.
func (c *Cluster) Observe(id string, kind health.ResultKind, err error) {
	switch {
	case kind == health.Pass, kind == health.Alive:
		c.group.Observe(id, kind)
		c.outage.end()
	case kind == health.Refused, kind == health.Certificate: // the error says more than the kind
		c.group.ObserveError(id, err)
		c.outage.begin()
	case kind == health.RequestFailed:
		c.usage.markUsed()
		c.group.ProbeNow(id)
	case kind == health.Timeout && errors.Is(err, errAwaitsVerification): // no fault of the server
	default:
		c.group.Observe(id, kind)
	}
}

// Failed implements [forward.Health].
func (c *Cluster) Failed(id string) { c.tests.Suspect(id, "") }

// StorageFailed implements [forward.Health].
func (c *Cluster) StorageFailed(id string) { c.tests.SuspectStorage(id) }

// NoUpstream implements [forward.Health].
func (c *Cluster) NoUpstream() {
	c.usage.markUsed()
	c.ProbeNow("")
	c.names.Wake()
}

// requestProbeTimeout is how long a request waits for a probe that may explain its failure.
const requestProbeTimeout = 500 * time.Millisecond

// Probe implements [forward.Probes]. After a failed request, it waits for a new probe of the
// server, and reports whether the process is still running and whether it is starting up.
func (c *Cluster) Probe(ctx context.Context, id string) (alive, starting bool) {
	m := c.member(id)
	if m == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, requestProbeTimeout)
	defer cancel()
	before, _ := c.group.Status(id)
	restarts := m.restarts.Load()
	for since, waited := time.Now(), true; waited; {
		waited = c.group.AwaitProbe(ctx, id, since)
	}
	after, _ := c.group.Status(id)
	return ctx.Err() == nil && m.restarts.Load() == restarts, before.Starting || after.Starting
}
