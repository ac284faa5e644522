package setupcmd

import (
	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
)

// NewHosts returns the command kuberelay hosts.
func NewHosts(s command.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hosts COMMAND",
		Short: "Add, list, update, drain and remove kuberelay hosts",
		Long: `Manage the hosts of a highly available installation. Set up the first host with
"kuberelay init --host", and each additional host with "kuberelay join".

Add and update hosts on the host with the CA key, which is authority.key beside
the configuration. That is the first host at the beginning. If it is lost, copy
the key from your backup to any other host, which then does all that it did.`,
		DisableFlagsInUseLine: true,
		Args:                  command.KnownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	command.AddCommands(cmd, "Commands", newHostsAdd(s), newHostsList(s), newHostsUpdate(s),
		newHostsDrain(s), newHostsUndrain(s), newHostsRemove(s))
	return cmd
}
