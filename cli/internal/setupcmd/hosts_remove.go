package setupcmd

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/os/sigpipe"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newHostsRemove(s command.Streams) *cobra.Command {
	var c control.Flags
	var undo bool
	cmd := &cobra.Command{
		Use:   "remove HOST [--undo]",
		Short: "Remove a host from the installation",
		Long: `Remove a host from the installation. HOST is a name from "kuberelay hosts list",
or the address of a host that is down. Run the command as root on the host with
the CA key. The output shows which hosts applied the removal.

The command also works on any other running host. Then repeat it on the host
with the CA key before you rotate any secret. Otherwise a stolen host can undo
its removal, and "kuberelay hosts update" sends it the new secrets.

The other hosts no longer wait for the host, reconnect to it or relay through
it. Every "kuberelay proxy" learns of the removal at its next health check. It
then stops sending requests and credentials to the host, even if the host is in
its kubeconfig.

Once the removed host learns of it, that host responds to all clients with 503,
and ends open requests after gracePeriod. It keeps serving if it reaches no
other host.

Removing a host does not stop its process or invalidate its secrets. The command
prints which secrets to rotate if the host was compromised.`,
		Example: `# Remove a decommissioned host
COMMAND bastion-2.example.org

# Undo the removal
COMMAND bastion-2.example.org --undo`,
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("HOST"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return c.Suggest(cmd, func(st admin.Status) []string { return removable(st, args, undo) })
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
				if undo {
					return restoreHost(ctx, s, client, args[0])
				}
				cfg, path := c.Configuration(cmd)
				return removeHost(ctx, s, client, cfg, path, args[0])
			})
		},
	}
	cmd.Flags().BoolVar(&undo, "undo", false, "If true, restore a removed host.")
	c.AddFlags(cmd.Flags())
	return cmd
}

// removeHost removes a host in the process and, unless cfg is nil, from this host's list of peers.
func removeHost(ctx context.Context, s command.Streams, client *admin.Client, cfg *config.Configuration, configPath, host string) error {
	defer sigpipe.Catch().Release() // see command.WriteOutcome
	done, err := client.RemoveHost(ctx, host)
	if err != nil {
		return err
	}
	final := false   // whether the host gets no secrets, even if it undoes its removal
	leaving := false // whether the host with the CA key removes itself
	if cfg != nil && cfg.Host != nil {
		err := setup.RemovePeer(ctx, cfg.Host, configPath, hostupdate.ListedName(cfg.Host, done.RemovedHost))
		if err != nil {
			fmt.Fprintf(s.Err, "warning: cannot remove the host from the peers in %s: %v\n", cfg.Host.Path, err)
		}
		leaving = done.Name == cfg.Gossip.NodeName && !configfile.LacksCAKey(configPath)
		final = err == nil && !configfile.LacksCAKey(configPath) && !leaving
	}
	fmt.Fprintf(s.Out, "Host %s is removed: no host waits for it, and proxies send it nothing.\n",
		message.OneLine(done.Name))
	_ = control.WriteHosts(s, done.Hosts, control.DescribeApplied)
	if leaving {
		fmt.Fprintf(s.Err, "warning: this is the host with the CA key, without which no host can issue kubeconfigs or update the others. "+
			"Before you stop it, run kuberelay hosts update%s here, and move %s to another host: see docs/recovery.md#take-over\n",
			configfile.Flag(configPath), filepath.Join(filepath.Dir(configPath), authority.KeyFile))
	}
	status, err := client.Status(ctx)
	if err != nil {
		return err
	}
	repeat := ""
	if !final && status.Config != nil && status.Config.HostFile != "" {
		repeat = "kuberelay hosts remove " + message.ShellWord(message.OneLine(done.Name)) + configfile.Flag(status.Config.File)
	}
	fmt.Fprint(s.Out, afterRemoval(done, status, repeat))
	return nil
}

// afterRemoval lists what the operator still has to do after removing a host. repeat is the command for the host
// with the CA key; "" if none is needed.
func afterRemoval(done admin.HostRemoval, s admin.Status, repeat string) string {
	text := "\nLeft to do:\n"
	if repeat != "" {
		text += "- Before you rotate any secret, repeat this as root on the host with the CA key. Otherwise\n" +
			"  a stolen host can undo its removal, and kuberelay hosts update sends it the new secrets:\n" +
			"  " + repeat + "\n"
	}
	if s.Config != nil && s.Config.HostFile != "" {
		text += "- Run kuberelay hosts update on the host with the CA key, so that no host still lists this one.\n" +
			"  If the removed host had that key, see docs/recovery.md#take-over.\n"
	}
	if done.Running {
		text += "- The host still runs. Stop it there, with the socket units that would start it again:\n" +
			"  systemctl disable --now kuberelay.socket kuberelay-tls.socket kuberelay-api.socket kuberelay.service\n"
	}
	text += "- Give new kubeconfigs to users whose kubectl calls that host without kuberelay proxy.\n" +
		"\nIf the host was stolen, its secrets still work. Replace them on the host with the CA key,\n" +
		"and run kuberelay hosts update after each step:\n" +
		"1. The gossip key, with which the thief can undo this removal and approve requests:\n" +
		"   write the output of kuberelay gossip-key over the key file.\n" +
		"2. The credentials for the clusters. Revoke the old ones at the clusters:\n"
	var credentials strings.Builder
	for _, c := range s.Clusters {
		fmt.Fprintf(&credentials, "   the kubeconfig of cluster %s\n", message.OneLine(c.Name))
	}
	for _, c := range s.Credentials {
		if !strings.HasPrefix(c.Name, "kubeconfig/") {
			fmt.Fprintf(&credentials, "   the credential %s\n", message.OneLine(c.Name))
		}
	}
	return text + credentials.String() +
		"   kuberelay renew --kubeconfig=ADMIN then replaces a token that kuberelay init has written.\n" +
		"3. The tokens of clients, which the host could read: kuberelay users reissue replaces each.\n" +
		"4. The certificate authority, if the thief can receive traffic for the host's name or\n" +
		"   has the CA key. The host's certificates are valid until they expire.\n" +
		"   kuberelay renew --new-authority replaces it; the update needs that flag too.\n" +
		"   Every user then needs a new kubeconfig.\n" +
		"Do not use a stolen host's name again, and block its address at the gossip and relay ports.\n"
}

func restoreHost(ctx context.Context, s command.Streams, client *admin.Client, host string) error {
	done, err := client.RestoreHost(ctx, host)
	if err != nil {
		return err
	}
	text := "Host %s belongs to the installation again.\n"
	if done.Unchanged {
		text = "Host %s was not removed; nothing changed.\n"
	}
	if _, err := fmt.Fprintf(s.Out, text, message.OneLine(done.Name)); err != nil {
		return err
	}
	err = control.WriteHosts(s, done.Hosts, control.DescribeApplied)
	if status, _ := client.Status(ctx); !done.Unchanged && status.Config != nil && status.Config.HostFile != "" {
		flag := configfile.Flag(status.Config.File)
		where := "the host with the CA key"
		if slices.ContainsFunc(status.Peers, func(p admin.PeerStatus) bool { return p.Self && p.Name == done.Name }) {
			where = "the other host with the CA key, if there is one" // a restored host has one too
		}
		fmt.Fprintf(s.Out, "It gets updates only once it is listed again. On %s, run:\n"+
			"  kuberelay hosts add --replace %s%s > /dev/null\n  kuberelay hosts update%[3]s\n"+
			"If the host was first added with --address, pass that flag to hosts add again.\n",
			where, message.ShellWord(message.OneLine(done.Name)), flag)
	}
	return err
}

// removable returns the completions for HOST: current hosts or, with undo, removed ones.
func removable(s admin.Status, args []string, undo bool) (names []string) {
	for _, p := range s.Peers {
		if len(args) == 0 && !undo && p.State != admin.PeerRemoved {
			names = append(names, p.Name)
		}
	}
	for _, r := range s.RemovedHosts {
		if len(args) == 0 && undo {
			names = append(names, r.Name)
		}
	}
	return names
}
