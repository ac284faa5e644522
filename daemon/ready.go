package daemon

import (
	"errors"

	"github.com/kuberelay/kuberelay/admin"
)

// clusterReady is [Daemon.Ready] for this host and one cluster, whatever the state of the others.
func (d *Daemon) clusterReady(name string) error {
	g := d.current.Load()
	c := g.cluster(name)
	if c == nil {
		missing := &admin.NotFoundError{Kind: "cluster", Name: name}
		for _, other := range g.clusters {
			missing.Have = append(missing.Have, other.Config().Name)
		}
		return missing
	}
	return errors.Join(d.hostReady(g), d.refusals.ErrAt(name), c.Ready())
}
