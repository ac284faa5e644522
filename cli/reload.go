package cli

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/configdiff"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newReload(s streams) *cobra.Command {
	var c control
	var force bool
	cmd := &cobra.Command{
		Use:   "reload [--force]",
		Short: "Reload the configuration file and wait for the result",
		Long: `Makes the running process read its configuration file again, waits until the new
configuration is in force, and prints what changed and whose rights. Unchanged
parts are not disturbed. If the file has a problem, nothing changes: all
problems are printed, and the exit code is 1. The audit log is reopened, so that
it can be rotated by renaming. A warning names each peer whose configuration now
differs from this host's, and the sections that differ.

A reload is refused if it would encrypt gossip with a key that a peer lacks,
because that peer would be cut off. Distribute the key first (docs/gossip.md),
or use --force to give the peer up.`,
		Example:               "# Check the file first, on the same machine and as the same user\nkuberelay check && COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.do(cmd, func(ctx context.Context, client *admin.Client) error {
				changed, err := client.Reload(ctx, force)
				if err != nil {
					return err
				}
				text := "Reloaded; nothing changed."
				if len(changed) > 0 {
					text = "Reloaded:\n  " + strings.Join(changed, "\n  ")
				}
				_, err = fmt.Fprintln(s.out, text)
				status, _ := client.Status(ctx) // the reload has succeeded in any case
				for _, difference := range configdiff.BetweenHosts(status, time.Now()) {
					fmt.Fprintln(s.err, "warning: "+message.OneLine(difference))
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "If true, use new gossip keys even if a peer lacks them.")
	c.addFlags(cmd.Flags())
	return cmd
}
