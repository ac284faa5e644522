package daemon

import (
	"cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/daemon/frontend"
	"github.com/kuberelay/kuberelay/internal/passthrough"
)

// newPassthrough connects a listener of mode passthrough or connect to its cluster.
func (w wiring) newPassthrough(g *generation, c config.Listener) *frontend.Service {
	w.d.passed.Prepare(c.Name)
	return frontend.Passing(c, &passthrough.Settings{
		Listener: c.Name, Connect: c.Mode == config.Connect, Cluster: cluster.Passthrough(g.cluster(c.Cluster)),
		Allowed: c.Allowed(), PerAddress: cmp.Or(c.MaxConnectionsPerAddress, config.DefaultMaxConnectionsPerAddress),
		KeepAlive:  c.KeepAlive,
		DrainLimit: g.config.Grace / 2, // a busy connection never pauses, and must not make a stop fail
		AccessLog:  g.config.Log.AccessLog, Metrics: w.d.passed, Track: passthrough.In(&w.d.registry),
	})
}
