package daemon

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/daemon/credcheck"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var readinessGuard = guard.At("readiness")

// watchReadiness acts on this host's readiness once a second, until ctx ends.
func (d *Daemon) watchReadiness(ctx context.Context) {
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	var previous map[string]error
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
		current := d.networkReadiness(g)
		d.host.logReadiness(previous, current)
		d.host.exchangeReadiness(current)
		previous = current
	}
}

// networkReadiness returns the result of /readyz for each cluster whose clients a load balancer can send here.
func (d *Daemon) networkReadiness(g *generation) map[string]error {
	results := make(map[string]error)
	state := d.clients.readiness(g, nil)
	for _, c := range g.clusters {
		if name := c.Config().Name; state.OnNetwork(name) {
			results[name] = d.readyFor(g, c)
		}
	}
	return results
}

// logReadiness logs the changes of readiness. Their causes have warnings of their own.
func (h *host) logReadiness(previous, current map[string]error) {
	for cluster, err := range current {
		switch wasReady := previous[cluster] == nil; {
		case wasReady && err != nil:
			h.log.Info("this host is not ready", zap.String("cluster", cluster), zap.String("reason", err.Error()))
		case !wasReady && err == nil:
			h.log.Info("this host is ready", zap.String("cluster", cluster))
		}
	}
}

// exchangeReadiness publishes this host's readiness, and compares it with that of its peers.
func (h *host) exchangeReadiness(current map[string]error) {
	var ready, readyElsewhere []string
	for cluster, err := range current {
		if err == nil {
			ready = append(ready, cluster)
		} else if h.peers.HasReadyPeer(cluster) {
			readyElsewhere = append(readyElsewhere, cluster)
		}
	}
	h.peers.SetReady(ready)
	h.reconnects.Update(readyElsewhere, time.Now())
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
