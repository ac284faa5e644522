package setupcmd

import (
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/configfile"
	"github.com/kuberelay/kuberelay/internal/install/setup"
)

// NewUsers returns the command kuberelay users.
func NewUsers(s command.Streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "users COMMAND",
		Short: "Add, list, reissue or remove users",
		Long: `Manage the people and programs that reach a cluster through "kuberelay serve".
A user authenticates with a Unix account on the host, or with a certificate or
token that kuberelay issues. Towards the cluster, kuberelay either impersonates
the user, or injects the user's own token or certificate.`,
		DisableFlagsInUseLine: true,
		Args:                  command.KnownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	command.AddCommands(cmd, "Commands", newUsersAdd(s), newUsersList(s), newUsersReissue(s), newUsersRemove(s))
	return cmd
}

// completeUser completes a user's name from the configuration file.
func completeUser(file *string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		if cfg, err := configfile.Read(*file); err == nil && len(args) == 0 {
			for _, u := range setup.Users(cfg) {
				names = append(names, u.Name)
			}
		}
		return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
	}
}
