package daemon

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/status/observe"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// The reasons for which a reload ends requests.
var (
	errListenerRemoved = &flight.EndedError{
		Reason:  flight.CloseRemoved,
		Message: "the listener was removed from the configuration, or identifies its clients now",
	}
	errServerDraining = &flight.EndedError{
		Reason: flight.CloseDrain, Message: "the API server was removed from the configuration", Moves: true,
	}
	errServerGraceOver = &flight.EndedError{
		Reason: flight.CloseReload, Message: "the API server was removed from the configuration",
	}
	errConnectionChanged = &flight.EndedError{
		Reason: flight.CloseReload, Message: "a reload changed how the cluster is reached", Moves: true,
	}
	errClusterRemoved = &flight.EndedError{
		Reason:  flight.CloseReload,
		Message: "the cluster was removed from the configuration, or its name now stands for another cluster",
	}
)

// Retirement is repeated after a panic, so that no cluster or credential stays open.
var (
	retiredClusterGuard    = guard.At("retired cluster")
	retiredCredentialGuard = guard.At("retired credential")
)

// retire ends the parts of the old generation that the next one has not kept.
func (r *reloader) retire(old, next *generation) {
	for _, l := range old.listeners {
		if !slices.Contains(next.listeners, l) {
			l.Retire(r.life.ctx, &r.life.work, next.config.Grace)
		}
	}
	for _, c := range old.clusters {
		if !slices.Contains(next.clusters, c) {
			why := errClusterRemoved
			if successor := next.cluster(c.Config().Name); successor != nil && cluster.Same(successor, c) {
				why = errConnectionChanged
			}
			r.life.loop(retiredClusterGuard, func(context.Context) { r.retireCluster(c, why, next.config.Grace) })
		}
	}
	for _, c := range old.credentials {
		if next.credentials[c.config.Name] == c {
			continue
		}
		r.life.loop(retiredCredentialGuard, func(context.Context) { c.close() })
	}
	if old.audit != next.audit {
		observe.AuditLogReplaced(old.audit, next.config.Audit.File)
		_ = old.audit.Close() // requests that are still in flight write to the new log
	}
}

// retireCluster closes a cluster that was replaced or removed. Its watches end, so that their
// clients begin again, or they resume on the replacement cluster. Other requests get the grace time
// to finish.
func (r *reloader) retireCluster(c *cluster.Cluster, why *flight.EndedError, grace time.Duration) {
	ctx, cancel := context.WithTimeout(r.life.ctx, grace)
	defer cancel()
	all := flight.To(c.Route())
	poll(ctx, 200*time.Millisecond, func() bool {
		r.registry.End(ctx, all, flight.Drain(why)) // repeated, because a request in flight may still become a watch
		return !r.registry.Uses(c.Route())
	})
	// End the remaining requests, since their cluster is no longer configured.
	c.Route().Retire(why)
	r.registry.End(r.life.ctx, all, flight.Refuse(why))
	c.Close()
	c.DeleteSeries()
}
