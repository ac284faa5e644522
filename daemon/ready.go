package daemon

import (
	"errors"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
)

// Ready returns nil if every cluster has a usable API server, no file keeps requests from being
// served, and [Daemon.Stop] has not been called.
func (d *Daemon) Ready() error {
	if d.life.stopping.Load() {
		return errStopping
	}
	g := d.current.Load()
	errs := []error{d.hostReady(g), d.clients.refusals.Err()}
	for _, c := range g.clusters {
		errs = append(errs, c.Ready())
	}
	return errors.Join(errs...)
}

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
	return errors.Join(d.hostReady(g), d.clients.refusals.ErrAt(name), c.Ready())
}

// hostReady is the part of [Daemon.Ready] that concerns all clusters alike.
func (d *Daemon) hostReady(g *generation) error {
	if d.life.stopping.Load() {
		return errStopping
	}
	errs := []error{d.files.ready(g)}
	if !d.host.drainedSince().IsZero() {
		errs = append(errs, errHostDrained)
	}
	if d.host.peers.IsRemoved() {
		errs = append(errs, peering.ErrRemoved)
	}
	return errors.Join(errs...)
}
