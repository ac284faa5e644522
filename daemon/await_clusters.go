package daemon

import (
	"context"
	"errors"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// obtainCredentials is the first step of [Options.AwaitClusters]. It runs before any probe, because probes
// would time out while an exec plugin waits for user input.
func (g *generation) obtainCredentials(ctx context.Context) error {
	for _, c := range g.clusters {
		if _, err := c.Route().Credentials.Lease(ctx); err != nil {
			return err
		}
	}
	return nil
}

// awaitServers is the last step of [Options.AwaitClusters].
func (g *generation) awaitServers(ctx context.Context) error {
	for _, c := range g.clusters {
		if err := c.Connect(ctx); err != nil {
			return err
		}
	}
	return nil
}

var identityCheckGuard = guard.At("comparison of servers")

// checkIdentities fails if the configured servers of a cluster belong to different clusters.
// The clusters are checked concurrently, so that unresponsive ones delay the start only once.
func (g *generation) checkIdentities(ctx context.Context) error {
	var all sync.WaitGroup
	errs := make([]error, len(g.clusters))
	for i, c := range g.clusters {
		identityCheckGuard.GoIn(&all, func() { errs[i] = c.CheckIdentity(ctx) })
	}
	all.Wait()
	return errors.Join(errs...)
}
