package cluster

import (
	"context"

	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// An operator removes servers by editing the configuration or the kubeconfig. Their open work then ends, because
// they are no longer probed, and may belong to another cluster.

// location is where an upstream leads. A gateway may select the cluster by the path.
type location struct{ id, path string }

func (m *member) location() location { return location{m.upstream.ID, m.upstream.Path} }

// locations returns those of the current members.
func (r *memberSet) locations() (all []location) {
	for _, m := range r.withByName() {
		all = append(all, m.location())
	}
	return all
}

// retireDropped ends the requests at those of the given locations that the cluster no longer has.
func (r *memberSet) retireDropped(previous []location) {
	c := r.cluster
	r.mu.Lock()
	defer r.mu.Unlock()
	current := r.withByName()
	for _, at := range previous {
		if m := current[at.id]; m != nil && m.location() == at {
			continue
		}
		if r.removed == nil {
			r.removed = make(map[location]context.CancelFunc)
		}
		if r.removed[at] == nil {
			r.removed[at] = c.tasks.run(func(ctx context.Context) { c.hooks.Removed(ctx, at.id, at.path) })
		}
	}
}

// retireAfterDiscovery is retireDropped for a changed kubeconfig. A new URL of the same cluster drops the
// discovered servers, and the addresses of a DNS name, only until they are found again.
//
// retireAfterDiscovery therefore first waits for discovery, for at most [discovery.LookupTimeout]. A server that
// has not been found again by then counts as removed: its watches end at once, and its other requests after the
// configured gracePeriod.
func (r *memberSet) retireAfterDiscovery(ctx context.Context, previous []location) {
	c := r.cluster
	waiting, cancel := context.WithTimeout(ctx, discovery.LookupTimeout)
	defer cancel()
	for {
		changed := c.progress.next()
		if c.discovery.Result() == endpoints.Listed || !wake.Sleep(waiting, changed, nil) {
			break
		}
	}
	if ctx.Err() == nil {
		r.retireDropped(previous)
	}
}

// cancelRemoval spares the remaining requests at a location that the cluster has again. r.mu is held.
func (r *memberSet) cancelRemoval(at location) {
	if cancel := r.removed[at]; cancel != nil {
		cancel()
		delete(r.removed, at)
	}
}
