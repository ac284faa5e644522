package cli

import (
	"context"
	"fmt"
	"slices"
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
configuration is in force, and prints what changed and whose rights. The process
also loads a changed file by itself; if it was quicker, the command prints that
change and its time. Unchanged parts are not disturbed.

If the file has a problem, nothing changes: all problems are printed, and the
exit code is 1. The audit log is reopened, so that it can be rotated by
renaming. A warning names each peer whose configuration now differs from this
host's, and the sections that differ. A change of a Unix user's groups needs no
reload, and takes up to half a minute with or without one.

A new gossip key that replaces the old one is used once all live peers have it.
Any other change of the keys is refused if it would cut off a live peer
(docs/gossip.md). With --force, the keys change at once in both cases.`,
		Example:               "# Check the file first\nkuberelay check && COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.do(cmd, func(ctx context.Context, client *admin.Client) error {
				changed, last, err := client.ReloadWithLastChange(ctx, force)
				if err != nil {
					return err
				}
				_, err = fmt.Fprintln(s.out, reloadText(changed, last, time.Now()))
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

// reloadText says what a reload has changed, and what the last change was if that is an earlier one.
func reloadText(changed []string, last admin.Change, now time.Time) string {
	list := func(lines []string) string { return "\n  " + strings.Join(lines, "\n  ") }
	text := "Reloaded; nothing changed."
	if len(changed) > 0 {
		text = "Reloaded:" + list(changed)
	}
	if len(last.Changed) == 0 || slices.Contains(changed, last.Changed[0]) {
		return text
	}
	if len(changed) == 0 {
		text = "Reloaded; the files were in effect already, so nothing changed now."
	}
	return fmt.Sprintf("%s\nThe last change was loaded %s ago, at %s:%s", text, age(last.At, now), last.At.UTC().Format(time.RFC3339), list(last.Changed))
}
