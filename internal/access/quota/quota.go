package quota

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// interval is the time between two rounds. A host learns of its peers' requests only in a round, so a burst to
// several hosts can briefly exceed a client's rate limit. The limiters make up for that afterwards: in
// TestThreeHostsAllowTheRateOnce, three flooded hosts stay within 3 % of the limit over a minute.
const interval = 500 * time.Millisecond

// Times in rounds.
const (
	// lapseRounds is how long a peer's count stays valid. It allows for one or two lost packets.
	lapseRounds = 3
	// excessRounds is how long an excess of watches lasts before they are ended. It is longer
	// than lapseRounds, so no count of a dead host ends a watch.
	excessRounds = lapseRounds + 2
	// strictRounds is how long other hosts' watches count after an excess, and after each
	// watch that was refused since.
	strictRounds = int(time.Minute / interval)
)

// Options are what [Run] needs. All are required.
type Options struct {
	// Enabled reports whether the configuration in force shares limits.
	Enabled func() bool
	// Limiters returns the limiters of all clients and people, by name.
	Limiters func() map[string]*limit.Limiter
	// Exchange is [gossip.Mesh.ExchangeUsage].
	Exchange func([]gossip.Usage) []gossip.Usage
	// EndWatches ends the given number of watches for each client name.
	EndWatches func(map[string]int)
	Pulse      stall.Subject
}

// Run shares limits until ctx ends.
func Run(ctx context.Context, o Options) {
	r := &rounds{options: o}
	defer r.unshare()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	beat := o.Pulse.Beat("shared limits")
	defer beat.End()
	for {
		if o.Enabled() {
			r.next()
		} else {
			r.unshare()
		}
		beat.Within(interval)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// rounds is the state of [Run], whose goroutine owns it.
type rounds struct {
	options Options
	number  int
	clients map[string]*client // by name
}

func (r *rounds) unshare() {
	for _, c := range r.clients {
		c.limiter.Unshare()
	}
	r.clients = nil
}

func (r *rounds) next() {
	r.number++
	byID := r.refresh()
	for _, u := range r.options.Exchange(r.heaviest()) {
		if c := byID[u.Client]; c != nil { // nil if the client has not used this host
			c.recordPeerUsage(u, r.number)
		}
	}
	excess := map[string]int{}
	for name, c := range r.clients {
		if n := c.settle(r.number); n > 0 {
			excess[name] = n
		}
	}
	if len(excess) > 0 {
		r.options.EndWatches(excess)
	}
}

// refresh reads all limiters, and returns the clients by their IDs.
func (r *rounds) refresh() map[string]*client {
	limiters := r.options.Limiters()
	byName := make(map[string]*client, len(limiters))
	byID := make(map[string]*client, len(limiters))
	for name, l := range limiters {
		c := r.clients[name]
		if c == nil || c.limiter != l {
			c = &client{id: gossip.ClientID(name), limiter: l}
		}
		c.own = l.Report()
		c.unsent += c.own.Requests
		byName[name] = c
		byID[c.id] = c
	}
	r.clients = byName
	return byID
}

// heaviest returns the usage of as many clients as can be sent: those nearest to a limit. The
// requests of the others add up until it is their turn.
func (r *rounds) heaviest() []gossip.Usage {
	var active []*client
	for _, c := range r.clients {
		if c.weight() > 0 {
			active = append(active, c)
		}
	}
	slices.SortFunc(active, func(a, b *client) int {
		return cmp.Or(cmp.Compare(b.weight(), a.weight()), cmp.Compare(a.id, b.id))
	})
	usages := make([]gossip.Usage, min(len(active), gossip.MaxUsages))
	for i := range usages {
		c := active[i]
		usages[i] = gossip.Usage{Client: c.id, Requests: c.unsent, Watches: c.own.Watches, Upgrades: c.own.Upgrades}
		c.unsent = 0
	}
	return usages
}
