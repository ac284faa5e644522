package cli

import "github.com/spf13/cobra"

func newHosts(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hosts COMMAND",
		Short: "Add, list, update, drain and remove kuberelay hosts",
		Long: `Manage the hosts of a highly available installation. Set up the first host with
"kuberelay init --host", and each additional host with "kuberelay join".`,
		DisableFlagsInUseLine: true,
		Args:                  knownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	addCommands(cmd, "Commands", newHostsAdd(s), newHostsList(s), newHostsUpdate(s),
		newHostsDrain(s), newHostsUndrain(s), newHostsRemove(s))
	return cmd
}
