package daemon

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/daemon/credcheck"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

var watchingReadiness = guard.At("readiness")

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
	for _, c := range g.clusters {
		name := c.Config().Name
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
	grants := cs.readiness(g, nil).Grants(cluster)
	if grants.Usable != nil {
		g.confirmToken(grants.Usable)
	}
	for _, grant := range grants.Failing {
		if c := g.credentialOf(grant); c != nil && c.live.Err() != nil {
			credcheck.StartFetch(c.live, g.shared[grant.Credential])
		}
	}
}

// confirmToken requests the service account token of a grant while another such token is unavailable. Both may
// fail for the same reason, and an idle client's token would then keep a host ready that serves nobody.
func (g *generation) confirmToken(grant *config.Grant) {
	token := g.credentialOf(grant)
	if token == nil || token.config.ServiceAccountToken == nil {
		return
	}
	for _, other := range g.credentials {
		if other.config.ServiceAccountToken != nil && other.live.Err() != nil {
			credcheck.StartFetch(token.live, g.shared[grant.Credential])
			return
		}
	}
}
