package cluster

import (
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
)

// This file shows the user what the sticky policy does.

// onRebalance implements [balancer.Options.OnRebalance].
func (c *Cluster) onRebalance(client, from, to string) {
	c.log.Debug("client moves to another "+c.upstreamNoun()+" to even out the load",
		zap.String("client", client), zap.String("upstream", from), zap.String("to", to))
}

// explainSticky tells the user of a proxy with several API servers, once, why only one of them gets requests.
func (c *Cluster) explainSticky() {
	sticky := c.pool.Config().Policy == balancer.PolicySticky
	if c.personal && sticky && !c.hosts.serverIsHost.Load() && !c.explained.Swap(true) {
		c.log.Info("the policy sticky keeps this proxy on one API server at a time, because the others' caches may lag; " +
			"--policy=least-request spreads its requests")
	}
}
