package quota

import (
	"math"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/gossip"
)

// client is a client, or one person of a client, that has a limiter on this host.
type client struct {
	id      string
	limiter *limit.Limiter
	own     limit.Report // as of this round
	unsent  int          // requests that peers have not been told of

	peers       map[string]peerUsage // by name
	excessFor   int                  // consecutive rounds with more watches than allowed
	strictUntil int                  // the round until which other hosts' watches count
}

// peerUsage is a client's usage on one peer, as last reported.
type peerUsage struct {
	round             int
	requests          int // not yet counted here
	watches, upgrades int
}

// weight returns the largest fraction of any of its limits that the client uses on this host.
func (c *client) weight() float64 {
	part := func(used int, allowed float64) float64 {
		if allowed == 0 {
			return 0
		}
		return float64(used) / allowed
	}
	l := c.own.Limits
	return max(part(c.unsent, l.RequestsPerSecond*interval.Seconds()),
		part(c.own.Watches, float64(l.MaxWatches)), part(c.own.Upgrades, float64(l.MaxUpgrades)))
}

func (c *client) recordPeerUsage(u gossip.Usage, round int) {
	if c.peers == nil {
		c.peers = map[string]peerUsage{}
	}
	c.peers[u.Node] = peerUsage{round, c.peers[u.Node].requests + u.Requests, u.Watches, u.Upgrades}
}

// settle gives the limiter the peers' counts, and returns how many watches to end here.
func (c *client) settle(round int) (end int) {
	var e limit.Elsewhere
	for name, h := range c.peers {
		if round-h.round >= lapseRounds {
			delete(c.peers, name)
			continue
		}
		e.Hosts++
		e.Requests += h.requests
		e.Watches += h.watches
		e.Upgrades += h.upgrades
		h.requests = 0
		c.peers[name] = h
	}
	allowed := c.own.Limits.MaxWatches
	all := c.own.Watches + e.Watches
	tolerated := allowed
	if round < c.strictUntil {
		// Tolerate 5% more, because several hosts can fill the last free slots at the same time. Ending
		// those few watches would free slots again, and the cycle would repeat forever.
		tolerated += allowed / 20
	}
	c.excessFor++
	if allowed == 0 || e.Watches == 0 || all <= tolerated {
		c.excessFor = 0
	}
	switch {
	case c.excessFor == excessRounds:
		// Each host ends its share of the excess, and then waits for the other hosts' new counts.
		end = int(math.Ceil(float64(all-allowed) * float64(c.own.Watches) / float64(all)))
		c.excessFor = 0
		c.strictUntil = round + strictRounds
	case round >= c.strictUntil:
		e.Watches = 0
	case c.own.Refused:
		c.strictUntil = round + strictRounds
	}
	c.limiter.Share(e)
	return end
}
