package setupcmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/install/hostupdate"
	"github.com/kuberelay/kuberelay/internal/install/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const hostsUpdateLong = `Bring the other hosts up to date with this one, over SSH. Run this command as
root on the host with the CA key, while kuberelay runs there. Without HOST, it
updates all hosts in host.yaml, except removed ones.

Each host gets this host's configuration, credentials and gossip key, and new
certificates, and reloads. It also gets the list of hosts and the record of
users' certificates, so that it can take over with a copy of the CA key. Nothing
is sent unless this host reloads, and a damaged file is left out.

A host keeps what this one has never had, such as a file that was changed there,
and takes the rest. The command first asks each host which updates it has. If
this host lacks one, as after a restore from a backup, it changes no host. In
both cases it says what to do. --force overwrites the given hosts, or all.

It prints a line for each host, and goes on if one fails. It then waits up to 15
seconds for the hosts to agree. It exits with 1 if a host has failed, has kept
something or still differs, if a file was left out, or if a running host was
never added here. A host on which kuberelay is stopped counts as updated once it
has its files, and could start with them.

On each host, it runs "kuberelay renew --with-config -" twice, to ask and to
send. That needs root, and the configuration at the same path as here.`

func newHostsUpdate(s command.Streams) *cobra.Command {
	var file string
	ssh := hostupdate.SSH{Stderr: s.Err}
	update := hostupdate.Update{Out: s.Out, Err: s.Err}
	cmd := &cobra.Command{
		Use:   "update [HOST...] [options]",
		Short: "Update the other hosts over SSH",
		Long:  hostsUpdateLong,
		Example: `# Update all other hosts
COMMAND

# Log in to one host as ops, and use sudo there
COMMAND bastion-2.example.org --sudo \
  --ssh='ssh -T -o ConnectTimeout=15 -o RemoteCommand=none -l ops'

# After kuberelay renew --new-authority
COMMAND --new-authority

# Discard the changes that were made on one host
COMMAND --force bastion-2.example.org

# Roll all hosts back to this one, which was restored from a backup
COMMAND --force`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction: func(*cobra.Command, []string, string) (names []string, _ cobra.ShellCompDirective) {
			if cfg, err := configfile.Read(file); err == nil && cfg.Host != nil {
				for _, p := range cfg.Host.Peers {
					names = append(names, p.Name)
				}
			}
			return names, cobra.ShellCompDirectiveNoFileComp
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if strings.TrimSpace(ssh.Command) == "" {
				return command.NewUsageError(cmd, errors.New("--ssh is empty: want a command, such as 'ssh -T -l ops'"))
			}
			update.Names = args
			update.Remote = ssh.Run
			update.SSHFlags = sshFlags(ssh)
			return updateHosts(cmd.Context(), &update, file)
		},
	}
	fs := cmd.Flags()
	fs.StringVar(&file, "config", configfile.Default, "Path to the configuration file.")
	fs.StringVar(&ssh.Command, "ssh", hostupdate.DefaultSSH,
		"Command that connects to a host, as you would type it in a shell. The host and the remote command are appended. "+
			"Keep the default's options.")
	fs.BoolVar(&ssh.Sudo, "sudo", false, `If true, run the remote command with "sudo -n", which asks for no password.`)
	fs.BoolVar(&update.NewAuthority, "new-authority", false, "If true, also replace each host's CA with this host's.")
	fs.BoolVar(&update.Force, "force", false, "If true, also overwrite the changes and updates that this host has never had.")
	command.Complete(cmd, "ssh")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

func updateHosts(ctx context.Context, u *hostupdate.Update, file string) error {
	file, err := filepath.Abs(file)
	if err != nil {
		return err
	}
	cfg, err := configfile.Read(file)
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
	if err := setup.CheckCAKey(file, cfg); err != nil {
		return err
	}
	client, err := control.ClientOf(file)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, stop := command.RollBackOnSignal(ctx)
	defer stop()
	u.Own = cfg.Host
	u.ConfigFlag = configfile.Flag(file)
	u.Process = client
	u.Files = setup.Sender{Config: file}
	for _, removal := range savedDecisions(cfg.StateFile, gossip.Remove) {
		if !removal.On {
			u.Restored = append(u.Restored, removal.Name)
		}
	}
	return u.Run(ctx)
}

// sshFlags returns the flags with which a further command logs in as this one does.
func sshFlags(ssh hostupdate.SSH) (flags string) {
	if ssh.Command != hostupdate.DefaultSSH {
		flags += " --ssh=" + message.ShellWord(ssh.Command)
	}
	if ssh.Sudo {
		flags += " --sudo"
	}
	return flags
}
