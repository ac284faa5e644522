package setupcmd

import (
	"context"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

// otherHosts is what a command that has changed users or clusters says about the installation's other hosts.
type otherHosts struct {
	exist    bool
	steps    []string // how to update them
	warnings []string
}

// otherHostsOf returns the advice for the configuration in a file.
func otherHostsOf(ctx context.Context, cfg *config.Configuration, file string) (o otherHosts) {
	if cfg.Host == nil {
		return otherHosts{exist: cfg.Gossip.Enabled()}
	}
	status, _ := statusWithRemovals(ctx, cfg)
	peers := hostupdate.Targets(cfg.Host, status)
	// The host file lacks the hosts that were added since this one's last update.
	o.exist = len(peers) > 0 ||
		slices.ContainsFunc(status.Peers, func(p admin.PeerStatus) bool { return !p.Self && p.State != admin.PeerRemoved })
	if !o.exist {
		return o
	}
	if configfile.LacksCAKey(file) {
		o.warnings = []string{"this host lacks the CA key, so the change reaches no other host, and later updates exit with 1 while this host keeps it. " +
			"Make the change on " + setup.ProbableKeyHolder(cfg.Host, peers)}
		o.steps = []string{"First make the same change on the host with the CA key."}
		return o
	}
	o.steps = []string{"Update the other hosts: kuberelay hosts update" + configfile.Flag(file)}
	return o
}

// statusWithRemovals returns the status of the running process. With an error, it has only the removed hosts.
func statusWithRemovals(ctx context.Context, cfg *config.Configuration) (admin.Status, error) {
	status, err := control.StatusOf(ctx, cfg.Admin.ControlSocket)
	if err != nil {
		status.RemovedHosts = savedRemovals(cfg.StateFile)
	}
	return status, err
}

// shareRecord is the advice after a certificate was issued on a host with the configuration in file.
func shareRecord(file string) string {
	return "the certificate works on all hosts already, but is on their record only once you run kuberelay hosts update" +
		configfile.Flag(file)
}

// savedRemovals returns the removed hosts in a state file, for when no process can be asked.
func savedRemovals(stateFile string) (removed []admin.RemovedHost) {
	for _, i := range savedDecisions(stateFile, gossip.Remove) {
		if i.On {
			removed = append(removed, admin.RemovedHost{Name: i.Name})
		}
	}
	return removed
}

// savedDecisions returns the decisions of one kind in a state file, including withdrawn ones.
func savedDecisions(stateFile string, kind gossip.DecisionKind) []gossip.Decision {
	state, _ := decision.ReadState(stateFile) // kuberelay check reports a file that cannot be read
	return slices.DeleteFunc(state.Mesh, func(i gossip.Decision) bool { return i.Kind != kind })
}

// removedHosts returns the hosts that the host of a configuration file knows to be removed.
func removedHosts(ctx context.Context, file string) []admin.RemovedHost {
	cfg, err := configfile.Read(file)
	if err != nil {
		return nil // the caller reads the file too
	}
	status, _ := statusWithRemovals(ctx, cfg)
	return status.RemovedHosts
}
