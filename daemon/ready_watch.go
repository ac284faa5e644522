package daemon

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/access/credcheck"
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
		current := d.checkReadiness()
		d.host.logReadiness(previous, current)
		d.host.exchangeReadiness(current)
		previous = current
	}
}

// checkReadiness returns the result of /readyz for each cluster whose clients a load balancer can send here. For all
// clusters, it also starts fetching the credentials that are missing.
func (d *Daemon) checkReadiness() map[string]error {
	g := d.current.Load()
	check := d.readyCheck(g)
	results := make(map[string]error)
	for _, c := range g.clusters {
		name := c.Config().Name
		g.fetchForReadiness(check.clients.Grants(name).Failing)
		if check.clients.OnNetwork(name) {
			results[name] = check.err(c)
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
func (g *generation) fetchForReadiness(failing []*config.Grant) {
	for _, grant := range failing {
		if c, err := g.unavailableCredential(grant); err != nil {
			credcheck.StartFetch(c.live, g.shared[c.config.Name])
		}
	}
}
