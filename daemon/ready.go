package daemon

import (
	"errors"
	"fmt"
	"time"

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
	errs := []error{d.filesReady(g)}
	for _, l := range g.listeners {
		if expires, _ := l.Expiries(); !expires.IsZero() && time.Now().After(expires) {
			errs = append(errs, fmt.Errorf("the certificate of listener %s has expired", l.Config().Name))
		}
	}
	if !d.host.drainedSince().IsZero() {
		errs = append(errs, errHostDrained)
	}
	if d.host.peers.IsRemoved() {
		errs = append(errs, peering.ErrRemoved)
	}
	return errors.Join(errs...)
}

// filesReady returns an error if a file fails requests, or makes them wait.
func (d *Daemon) filesReady(g *generation) error {
	if d.faults.Stalled()[stuckAudit] {
		return errors.New("the audit log's disk does not answer")
	}
	return d.files.ready(g)
}

// hostState is for [admin.Metrics.Host]. API servers and certificates have metrics of their own.
func (d *Daemon) hostState() (able map[string]bool, drained bool) {
	g := d.current.Load()
	files := d.filesReady(g)
	able = make(map[string]bool, len(g.clusters))
	for _, c := range g.clusters {
		name := c.Config().Name
		able[name] = files == nil && d.clients.refusals.ErrAt(name) == nil
	}
	return able, !d.host.drainedSince().IsZero()
}
