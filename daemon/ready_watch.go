package daemon

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/internal/daemon/credcheck"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var readinessGuard = guard.At("readiness")

// watchReadiness acts on this host's readiness once a second, until ctx ends.
func (d *Daemon) watchReadiness(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		g := d.current.Load()
		for _, c := range g.clusters {
			d.clients.fetchForReadiness(g, c.Config().Name)
		}
		if d.host.peers.Enabled() {
			d.exchangeReadiness(g)
		}
	}
}

// exchangeReadiness publishes this host's readiness, and compares it with that of its peers.
func (d *Daemon) exchangeReadiness(g *generation) {
	var ready, readyElsewhere []string
	state := d.clients.readiness(g, nil)
	for _, c := range g.clusters {
		name := c.Config().Name
		if !state.OnNetwork(name) {
			continue // no load balancer can send clients here
		}
		if d.readyFor(g, c) == nil {
			ready = append(ready, name)
		} else if d.host.peers.HasReadyPeer(name) {
			readyElsewhere = append(readyElsewhere, name)
		}
	}
	d.host.peers.SetReady(ready)
	d.host.reconnects.Update(readyElsewhere, time.Now())
}

// fetchForReadiness fetches the credentials that keep this host unready for a cluster, because such a host gets no
// request that would.
func (cs *clients) fetchForReadiness(g *generation, cluster string) {
	for _, grant := range cs.readiness(g, nil).Grants(cluster).Failing {
		if c, err := g.unavailableCredential(grant); err != nil {
			credcheck.StartFetch(c.live, g.shared[c.config.Name])
		}
	}
}
