package daemon

import (
	"context"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/daemon/upstreams"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// loopTimeout bounds the lookups of all servers' names.
const loopTimeout = time.Second

// warnOfLoops logs each server that leads back to an open listener of its cluster. That is no
// error, since the cluster may have other servers.
func (g *generation) warnOfLoops(ctx context.Context, log *zap.Logger) {
	ctx, cancel := context.WithTimeout(ctx, loopTimeout)
	defer cancel()
	for _, l := range g.listeners {
		c := l.Config()
		for _, m := range upstreams.Passthrough(g.cluster(c.Cluster)).Members() {
			if listen.Reaches(ctx, m.FirstHop, l.Addr()) {
				log.Warn("a server of the cluster leads to kuberelay's own listener, so requests go round: use a kubeconfig that leads to the API servers",
					zap.String("cluster", c.Cluster), zap.String("upstream", m.ID), zap.String("listener", c.Name))
			}
		}
	}
}
