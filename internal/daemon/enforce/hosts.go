package enforce

import (
	"context"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/internal/decision"
)

// RemoveHost takes a host out of the service, or ends its removal, and reports which hosts have
// applied that.
func (e *Enforcer) RemoveHost(ctx context.Context, host string, on bool) (done admin.HostRemoval, err error) {
	err = e.Decide(ctx, func() (err error) {
		if done, err = peering.Remove(e.Peers, host, on); err == nil {
			e.Peers.Follow()
		}
		return err
	})
	if err == nil && !done.Unchanged {
		done.Hosts = e.Peers.Hosts(ctx, gossip.Remove, gossip.HostID(done.Name), decision.Effect{})
	}
	return done, err
}
