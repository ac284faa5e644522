package cli

import "github.com/spf13/cobra"

func newHosts(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "hosts COMMAND",
		Short: "Add, list, drain and remove the hosts of a service",
		Long: `Manages the hosts that form one service. The first host is set up with
kuberelay init --host, and each further host with kuberelay join.`,
		DisableFlagsInUseLine: true,
		Args:                  knownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	addCommands(cmd, "Commands", newHostsAdd(s), newHostsList(s), newHostsDrain(s), newHostsUndrain(s), newHostsRemove(s))
	return cmd
}
