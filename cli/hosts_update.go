package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cli/daemonuser"
	"github.com/kuberelay/kuberelay/internal/cli/hostupdate"
	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/daemon/credscope"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const hostsUpdateLong = `Bring the other hosts up to date with this one, over SSH. Run this command as
root on the host that has the CA key, while kuberelay runs there. Without HOST,
it updates all hosts that were added with "kuberelay hosts add", except removed
ones.

Each host gets this host's configuration, credentials and gossip key, and new
certificates, and reloads. That overwrites the changes made on that host.
Nothing is sent unless this host reloads, and could start with its files.

The command prints a line for each host, and goes on if one fails. It then waits
up to 15 seconds for the hosts to agree. It exits with 1 if a host has failed or
still differs, or if a running host was never added here. A host on which
kuberelay is stopped counts as updated once it has its files.

On each host, it runs "kuberelay renew --with-config -", which needs root, and
the configuration at the same path as here.`

func newHostsUpdate(s streams) *cobra.Command {
	var file string
	ssh := hostupdate.SSH{Stderr: s.err}
	update := hostupdate.Update{Out: s.out, Err: s.err}
	cmd := &cobra.Command{
		Use:   "update [HOST...] [options]",
		Short: "Update the other hosts over SSH",
		Long:  hostsUpdateLong,
		Example: `# Update all other hosts
COMMAND

# Log in to one host as ops, and use sudo there
COMMAND bastion-2.example.org --sudo --ssh='ssh -l ops'

# After kuberelay renew --new-authority
COMMAND --new-authority`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
			if cfg, err := readConfiguration(file); err == nil && cfg.Host != nil {
				for _, p := range cfg.Host.Peers {
					names = append(names, p.Name)
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(ssh.Command) == "" {
				return &usageError{cmd, errors.New("--ssh is empty: want a command, such as 'ssh -l ops'")}
			}
			update.Names = args
			update.Remote = ssh.Run
			return updateHosts(cmd.Context(), &update, file)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&file, "config", defaultConfig, "Path to the configuration file.")
	fs.StringVar(&ssh.Command, "ssh", hostupdate.DefaultSSH,
		"Command that connects to a host, as you would type it in a shell. The host and the remote command are appended.")
	fs.BoolVar(&ssh.Sudo, "sudo", false, `If true, run the remote command with "sudo -n", which asks for no password.`)
	fs.BoolVar(&update.NewAuthority, "new-authority", false, "If true, also replace each host's CA with this host's.")
	complete(cmd, "ssh")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func updateHosts(ctx context.Context, u *hostupdate.Update, file string) error {
	file, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	cfg, err := readConfiguration(file)
	if err != nil {
		return err
	}
	switch {
	case cfg.Host == nil && cfg.Gossip.Enabled():
		return fmt.Errorf("%s has no hostFile, which lists the other hosts: copy it, and the files that it names, to them yourself", file)
	case cfg.Host == nil && len(u.Names) > 0:
		return fmt.Errorf("%s is for a single machine, so there is no host %q", file, u.Names[0])
	case cfg.Host == nil:
		fmt.Fprintln(u.Out, hostupdate.NoOtherHost)
		return nil
	}
	if err := setup.CheckFirstHost(file, cfg); err != nil {
		return err
	}
	client, err := controlClientOf(file)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, stop := rollBackOnSignal(ctx)
	defer stop()
	u.Own = cfg.Host
	u.ConfigFlag = configFlag(message.ShellWord(file))
	u.Process = client
	u.Bundle = func(ctx context.Context, host string, peers []config.HostPeer, running admin.Status) ([]byte, []string, error) {
		if err := daemonuser.Of(file).Do(func() error { return checkStart(file) }); err != nil {
			return nil, nil, fmt.Errorf("a host would not start with this host's files: %w", err)
		}
		loaded := cmp.Or(running.Config, new(admin.ConfigStatus)).FileHash
		return setup.UpdateBundle(ctx, file, loaded, host, peers)
	}
	return u.Run(ctx)
}

// checkStart checks a configuration's files as a start does. A reload accepts some damaged files, which would
// replace the other hosts' good copies.
func checkStart(file string) error {
	cfg, err := config.LoadLenient(file)
	if err != nil {
		return err
	}
	return credscope.CheckStart(cfg)
}
