package daemon

import "github.com/kuberelay/kuberelay/config"

// isPersonal reports whether the daemon is one person's command, such as kuberelay proxy.
func (o *Options) isPersonal(c *config.Configuration) bool {
	return o.ConfigFile == "" && !c.Gossip.Enabled()
}

// hasUsualIntervals reports whether nobody has said how often a cluster is to be asked.
func hasUsualIntervals(c *config.Cluster) bool {
	usual := config.DefaultCluster(c.Name, c.Connection)
	return c.HealthCheck.Interval == usual.HealthCheck.Interval && (c.Discovery.Mode == config.DiscoverNone || c.Discovery.Interval == usual.Discovery.Interval)
}

// sleeps reports whether all periodic work stops while no client uses the daemon. It does for
// kuberelay proxy, run and forward, unless somebody monitors them. Other listeners have
// certificates, users or grants that must be kept up to date before a request arrives.
func (o *Options) sleeps(c *config.Configuration) bool {
	if !o.Sleep || !o.isPersonal(c) || o.Load != nil || len(c.Clusters) != 1 || len(c.Listeners) != 1 {
		return false
	}
	l, monitored := &c.Listeners[0], c.Admin.Address+c.Admin.MetricsAddress+c.Admin.ControlSocket != ""
	return !monitored && hasUsualIntervals(&c.Clusters[0]) && (l.Mode == config.Single && l.TLS == nil || l.Name == config.RunName)
}

// Awake returns a channel that is closed as soon as the daemon does not sleep. While it sleeps, its
// status does not change.
func (d *Daemon) Awake() <-chan struct{} { return d.life.rest.Opened() }
