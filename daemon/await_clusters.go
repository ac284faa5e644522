package daemon

import (
	"context"

	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
)

// obtainCredentials is the first step of [Options.AwaitClusters]. It comes before all probes, whose
// time would run out while an exec plugin waits for a person.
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
		if err := cluster.AwaitServer(ctx, c); err != nil {
			return err
		}
	}
	return nil
}
