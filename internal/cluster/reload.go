package cluster

import (
	"context"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
)

// Fits reports whether a running cluster can change from one configuration to another. A change of
// the connection or of the credential requires a new Cluster.
func Fits(current, next config.Cluster) bool {
	current.Servers = next.Servers
	current.Discovery = next.Discovery
	current.Balancer = next.Balancer
	current.HealthCheck = next.HealthCheck
	current.Streams = next.Streams
	current.Hedge = next.Hedge
	return current.Equal(next)
}

// Same reports whether two Clusters certainly lead to the same Kubernetes cluster.
func Same(a, b *Cluster) bool {
	return a.kubeconfig.Endpoint().Origin == b.kubeconfig.Endpoint().Origin
}

// Change is a prepared change of a running cluster's configuration.
type Change struct {
	cluster *Cluster
	next    config.Cluster
}

// Prepare prepares the change to a configuration for which [Fits] is true. The error says why the
// configuration's upstreams cannot be used. Nothing changes before [Change.Apply].
func (c *Cluster) Prepare(next config.Cluster) (*Change, error) {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	if _, _, err := c.members.plan(&next); err != nil {
		return nil, err
	}
	return &Change{c, next}, nil
}

// Apply puts the configuration into effect. Unchanged upstreams keep their connections, their state
// and their requests. Removed upstreams get no new requests, and [Hooks.Removed] ends their
// requests in flight.
func (ch *Change) Apply() {
	c := ch.cluster
	next := ch.next
	before := c.config.Swap(&next)
	c.route.Configure(routeSettings(&next))
	if before.Balancer != next.Balancer {
		c.pool.Configure(next.Balancer)
	}
	if before.HealthCheck != next.HealthCheck {
		c.group.Configure(next.HealthCheck)
	}
	if before.Discovery != next.Discovery {
		c.discovery.Reconfigure()
	}
	previous := c.members.locations()
	if err := c.members.refresh(); err != nil { // the kubeconfig has changed since Prepare
		c.log.Warn("cannot use the changed list of API servers; keeping the previous one", zap.Error(err))
		return
	}
	c.members.retireDropped(previous)
}

// onKubeconfigChange applies new connection parameters. A single user's open streams stay where they are, as they
// would with kubectl.
func (c *Cluster) onKubeconfigChange(e *auth.Endpoint) {
	c.log.Info("connection parameters changed; new connections use them")
	previous := c.members.locations()
	if c.discovery.SetEndpoint(e) {
		c.outage.end()
	}
	c.hosts.open()
	if err := c.members.update(); err != nil {
		c.log.Warn("cannot use the changed connection parameters; keeping the previous ones", zap.Error(err))
	}
	if !c.personal {
		c.tasks.run(func(ctx context.Context) { c.members.retireAfterDiscovery(ctx, previous) })
	}
	c.hooks.Reconnected()
}
