package daemon

import "github.com/kuberelay/kuberelay/config"

// isPersonal reports whether the daemon is one person's command, such as kuberelay proxy.
func (o *Options) isPersonal(c *config.Configuration) bool {
	return o.ConfigFile == "" && !c.Gossip.Enabled()
}

// hasDefaultIntervals reports whether a cluster uses the default health check and discovery intervals.
func hasDefaultIntervals(c *config.Cluster) bool {
	defaults := config.DefaultCluster(c.Name, c.Connection)
	defaultDiscovery := c.Discovery.Mode == config.DiscoverNone || c.Discovery.Interval == defaults.Discovery.Interval
	return c.HealthCheck.Interval == defaults.HealthCheck.Interval && defaultDiscovery
}

// sleeps reports whether all periodic work stops while no client uses the daemon. It does for
// kuberelay proxy, run and forward, unless somebody monitors them. Other listeners have
// certificates, users or grants that must be kept up to date before a request arrives.
func (o *Options) sleeps(c *config.Configuration) bool {
	if !o.Sleep || !o.isPersonal(c) || o.Load != nil || len(c.Clusters) != 1 || len(c.Listeners) != 1 {
		return false
	}
	l := &c.Listeners[0]
	monitored := c.Admin.Address+c.Admin.MetricsAddress+c.Admin.ControlSocket != ""
	singleWithoutTLS := l.Mode == config.Single && l.TLS == nil
	listenerMaySleep := singleWithoutTLS || l.Name == config.RunName
	return !monitored && hasDefaultIntervals(&c.Clusters[0]) && listenerMaySleep
}

// Awake returns a channel that is closed once the daemon is awake; see [Options.Sleep]. The status of a
// sleeping daemon does not change.
func (d *Daemon) Awake() <-chan struct{} { return d.life.rest.Opened() }
