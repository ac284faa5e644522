package peering

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
)

// isolatedFor is how long an API server must be reachable for most peers, but not for this host, before
// that is reported. The delay avoids a false alarm on the first host to notice that a server has died.
const isolatedFor = 5 * time.Second

// isolation follows which upstreams most peers reach and this host does not.
type isolation struct {
	since    map[string]time.Time
	reported []string
}

// update records the upstreams that only the peers reach now. It returns the upstreams that have been in
// that state for [isolatedFor], and whether that list has changed.
func (i *isolation) update(now time.Time, upstreams []string) (lasting []string, changed bool) {
	since := make(map[string]time.Time, len(upstreams))
	for _, u := range upstreams {
		since[u] = now
		if before, was := i.since[u]; was {
			since[u] = before
		}
		if now.Sub(since[u]) >= isolatedFor {
			lasting = append(lasting, u)
		}
	}
	slices.Sort(lasting)
	i.since = since
	changed = !slices.Equal(lasting, i.reported)
	i.reported = lasting
	return lasting, changed
}

// watchIsolation reports when this host seems to be cut off from API servers. It returns when ctx ends.
func (o *observations) watchIsolation(ctx context.Context) {
	var seen isolation
	tick := time.NewTicker(time.Second)
	defer tick.Stop()
	beat := o.pulse.Beat("watch of isolation")
	defer beat.End()
	for {
		beat.Within(time.Second)
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			if keys, changed := seen.update(now, o.gossip.Isolated()); changed {
				o.reportIsolation(o.known.Load().named(keys))
			}
		}
	}
}

func (o *observations) reportIsolation(upstreams []string) {
	text := "this host again reaches the same API servers as most of its peers"
	if len(upstreams) > 0 {
		text = isolatedReason(upstreams)
		o.log.Warn("this host seems cut off: most peers reach API servers that it does not",
			zap.Strings("upstreams", upstreams))
	} else {
		o.log.Info("this host no longer seems cut off")
	}
	o.event(admin.Event{Kind: admin.EventIsolated, Text: text})
}

func isolatedReason(upstreams []string) string {
	return "most peers reach API servers that this host does not (" + strings.Join(upstreams, ", ") + "): check this host's network"
}

// named lists upstreams by their address and cluster, sorted.
func (k *known) named(keys []string) []string {
	var names []string
	for _, key := range keys {
		for _, p := range k.upstreams[key] {
			names = append(names, fmt.Sprintf("%s of cluster %s", p.id, p.name()))
		}
	}
	slices.Sort(names)
	return names
}
