package peering

import (
	"slices"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// observations publishes this host's view of the API servers, and passes the peers' views to the clusters.
type observations struct {
	gossip *gossip.Mesh
	log    *zap.Logger
	pulse  stall.Subject
	event  func(admin.Event)

	known atomic.Pointer[known] // never nil
	mu    sync.Mutex            // held from reading an upstream's state until that is published
}

func newObservations(g *gossip.Mesh, with Options) *observations {
	o := &observations{gossip: g, log: with.Log, pulse: with.Pulse, event: with.Event}
	o.known.Store(&known{})
	return o
}

// Observe publishes an upstream's state as this host sees it. If several clusters share the upstream, it
// publishes the worst of their states.
func (o *observations) Observe(key string) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	var worst gossip.Observation
	found := false
	for _, p := range o.known.Load().upstreams[key] {
		if seen, ok := p.cluster.Observation(p.id); ok && (!found || worse(seen, worst)) {
			worst = seen
			found = true
		}
	}
	if !found {
		return // ObserveAll publishes it once Know has been called
	}
	worst.Upstream = key
	if err := o.gossip.Observe(worst); err != nil {
		o.log.Warn("cannot publish the state of an API server", zap.Error(err))
	}
}

// ObserveAll publishes what this host sees of all upstreams that it has probed.
func (o *observations) ObserveAll() {
	if o == nil {
		return
	}
	for key, upstreams := range o.known.Load().upstreams {
		if slices.ContainsFunc(upstreams, func(p clusterUpstream) bool { return p.cluster.Probed(p.id) }) {
			o.Observe(key)
		}
	}
}

// forget withdraws this host's observation of an upstream.
func (o *observations) forget(key string) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.gossip.Forget(key)
}

// From good to bad.
var (
	worseningStates = []gossip.State{
		gossip.StateReady, gossip.StateSuspect, gossip.StateDegraded, gossip.StateMisconfigured, gossip.StateDown,
	}
	worseningBreakers = []string{"closed", "half-open", "open"}
)

func worse(a, b gossip.Observation) bool {
	if a.State != b.State {
		return slices.Index(worseningStates, a.State) > slices.Index(worseningStates, b.State)
	}
	if relayed := a.Via != ""; relayed != (b.Via != "") {
		return relayed
	}
	return slices.Index(worseningBreakers, a.Breaker) > slices.Index(worseningBreakers, b.Breaker)
}

// onObservation passes a peer's observation to the clusters that have the upstream.
func (o *observations) onObservation(seen gossip.Observation) {
	for _, p := range o.known.Load().upstreams[seen.Upstream] {
		majority, _ := o.gossip.Majority(seen.Upstream) // "" if there is none
		p.cluster.ConsiderPeers(p.id, seen, majority)
	}
}

// Observations returns the live peers' observations of the upstream whose [gossip.UpstreamID] is key.
func (o *observations) Observations(key string) []gossip.Observation {
	if o == nil {
		return nil
	}
	return o.gossip.Observations(key)
}
