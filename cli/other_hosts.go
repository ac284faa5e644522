package cli

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cli/hostupdate"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/text/message"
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
	status, err := statusOf(ctx, cfg.Admin.ControlSocket)
	if err != nil {
		status.RemovedHosts = savedRemovals(cfg.StateFile)
	}
	peers := hostupdate.Targets(cfg.Host, status)
	// The host file of a joined host lacks the hosts that were added after it.
	o.exist = len(peers) > 0 ||
		slices.ContainsFunc(status.Peers, func(p admin.PeerStatus) bool { return !p.Self && p.State != admin.PeerRemoved })
	if !o.exist {
		return o
	}
	if lacksCAKey(file) {
		first := "the host that has the key"
		if len(peers) > 0 && len(status.RemovedHosts) == 0 { // otherwise the first one may be gone
			first = "the first host, " + peers[0].Name + ", or wherever the key is now"
		}
		o.warnings = []string{"this host lacks the CA key, so the change reaches no other host, and the next update overwrites it. " +
			"Make the change on " + first}
		o.steps = []string{"First make the same change on the host that has the CA key."}
		return o
	}
	o.steps = []string{"Update the other hosts: kuberelay hosts update" + configFlag(message.ShellWord(file))}
	return o
}

// lacksCAKey reports whether the CA key is known to be absent from the directory of a configuration file.
func lacksCAKey(file string) bool {
	_, err := os.Stat(filepath.Join(filepath.Dir(file), authority.KeyFile))
	return errors.Is(err, fs.ErrNotExist)
}

// savedRemovals returns the removed hosts in a state file, for when no process can be asked.
func savedRemovals(stateFile string) (removed []admin.RemovedHost) {
	state, _ := decision.ReadState(stateFile) // kuberelay check reports a file that cannot be read
	for _, i := range state.Mesh {
		if i.Kind == gossip.Remove && i.On {
			removed = append(removed, admin.RemovedHost{Name: i.Name})
		}
	}
	return removed
}
