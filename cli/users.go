package cli

import (
	"cmp"
	"fmt"
	"slices"
	"text/tabwriter"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/internal/cli/setup"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newUsers(s streams) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "users COMMAND",
		Short: "Add, list, reissue or remove users",
		Long: `Manage the people and programs that reach a cluster through "kuberelay serve".
A user authenticates with a Unix account on the host, or with a certificate or
token that kuberelay issues. Towards the cluster, kuberelay either impersonates
the user, or injects the user's own token or certificate.`,
		DisableFlagsInUseLine: true,
		Args:                  knownCommand,
		RunE:                  func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	addCommands(cmd, "Commands", newUsersAdd(s), newUsersList(s), newUsersReissue(s), newUsersRemove(s))
	return cmd
}

func newUsersList(s streams) *cobra.Command {
	var file string
	cmd := &cobra.Command{
		Use:   "list [--config=FILE]",
		Short: "List the users, and when their credentials expire",
		Long: `List the clients that are one Unix user, or that have certificates or tokens of
their own, with a line for each grant. Run this command as root to see the user
name and expiry of stored credentials. "kuberelay certificates" shows when the
certificates that kuberelay has issued expire.

It does not contact the cluster. To check that the cluster still accepts each
credential, run "kuberelay doctor".`,
		Example:               "COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(*cobra.Command, []string) error {
			cfg, err := readConfiguration(file)
			if err != nil {
				return err
			}
			return listUsers(s, setup.Users(cfg))
		},
	}
	cmd.Flags().StringVar(&file, "config", defaultConfig, "Path to the configuration file.")
	_ = cmd.MarkFlagFilename("config", "yaml", "yml")
	return cmd
}

// completeUser completes a user's name from the configuration file.
func completeUser(file *string) cobra.CompletionFunc {
	return func(_ *cobra.Command, args []string, _ string) (names []string, _ cobra.ShellCompDirective) {
		if cfg, err := readConfiguration(*file); err == nil && len(args) == 0 {
			for _, u := range setup.Users(cfg) {
				names = append(names, u.Name)
			}
		}
		return slices.Compact(names), cobra.ShellCompDirectiveNoFileComp
	}
}

func listUsers(s streams, users []setup.User) error {
	if len(users) == 0 {
		writeOutcome(s, nil, "There are no users. Add one with kuberelay users add.\n")
		return nil
	}
	if slices.ContainsFunc(users, func(u setup.User) bool { return u.File != "" && u.Stored == nil }) {
		fmt.Fprintln(s.err, "warning: some credentials cannot be read: use sudo, or see what kuberelay check reports")
	}
	w := tabwriter.NewWriter(s.out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "NAME\tCLUSTER\tPOLICY\tCREDENTIAL\tKUBERNETES USER\tEXPIRES")
	for _, u := range users {
		source := u.Credential
		user := u.Impersonate.User
		expires := "-"
		switch {
		case u.Refused:
			user = "none (refused)"
		case user != "":
			source = "impersonation"
		case u.Stored != nil:
			source = "own " + u.Stored.Kind()
			user = u.Stored.User
			expires = expiryCell(u.Stored.Expires())
		case u.File != "":
			source = "own (unreadable)"
		}
		if u.OnRequest != nil {
			u.Policy += " (on request)"
		}
		for _, cell := range []string{u.Name, u.Cluster, u.Policy, source, user} {
			fmt.Fprint(w, cmp.Or(message.OneLine(cell), "-"), "\t")
		}
		fmt.Fprintln(w, expires)
	}
	return w.Flush()
}

func expiryCell(at time.Time) string {
	switch {
	case at.IsZero():
		return "unknown"
	case at.Before(time.Now()):
		return at.UTC().Format(time.RFC3339) + " (expired)"
	}
	return at.UTC().Format(time.RFC3339)
}
