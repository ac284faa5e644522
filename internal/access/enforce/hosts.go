package enforce

import (
	"context"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/peering"
)

// RemoveHost takes a host out of the installation, or undoes its removal, and reports which hosts have applied
// that. own is this host's host file, and may be nil.
func (e *Enforcer) RemoveHost(ctx context.Context, own *config.Host, host string, on bool) (done admin.HostRemoval, err error) {
	added := AddedHosts(own)
	err = e.Decide(ctx, func() (err error) {
		if done, err = e.Peers.Remove(host, on, added); err == nil {
			e.Peers.Follow()
		}
		return err
	})
	if err == nil && !done.Unchanged {
		done.Hosts = e.Peers.Hosts(ctx, gossip.Remove, gossip.HostID(done.Name), decision.Effect{})
	}
	return done, err
}

// AddedHosts returns the peers in a host file. It reads the file again, because kuberelay hosts add
// changes it without a reload.
func AddedHosts(own *config.Host) (added []peering.Added) {
	if own == nil {
		return nil
	}
	if current, err := config.ReadHost(own.Path, own.Path); err == nil {
		own = current
	}
	for _, p := range own.Peers {
		added = append(added, peering.Added{Node: (&config.Host{Name: p.Name}).Node(), Name: p.Name, Address: p.Address})
	}
	return added
}
