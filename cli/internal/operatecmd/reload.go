package operatecmd

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/reload/configdiff"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

// NewReload returns the command kuberelay reload.
func NewReload(s command.Streams) *cobra.Command {
	var c control.Flags
	var force bool
	cmd := &cobra.Command{
		Use:   "reload [--force]",
		Short: "Reload the configuration file and wait for the result",
		Long: `Reload the configuration file in the running process, and wait for it to take
effect. The output shows what changed, including whose permissions. Unchanged
parts keep running without interruption. The audit log is reopened, so you can
rotate it by renaming the file.

If the file is invalid, the current configuration stays in effect. The command
prints every problem and exits with code 1. It also warns about each peer whose
configuration now differs from this host's, and lists the sections.

kuberelay also reloads automatically when the file changes. If that has already
happened, the command prints that change and its time. Changes to a Unix user's
groups take up to 30 seconds, with or without a reload.

When you replace the gossip key, the new key is used once all live peers have
it. Any other key change is rejected if it would disconnect a live peer (see
docs/certificates.md#rotate-the-gossip-key). In both cases, --force applies the
change immediately.`,
		Example:               "# Check the file first\nkuberelay check && COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
				done, err := client.Reload(ctx, force)
				if err != nil {
					return err
				}
				text := reloadText(done.Changed, done.Last, time.Now())
				if done.AddsClient() {
					text += "\n" + rolesHint
				}
				_, err = fmt.Fprintln(s.Out, text)
				status, _ := client.Status(ctx) // the reload has succeeded in any case
				for _, warning := range slices.Concat(unsafeSettings(status.Config), absentUsers(status.Config), driftWarnings(status, time.Now())) {
					fmt.Fprintln(s.Err, "warning: "+message.OneLine(warning))
				}
				return err
			})
		},
	}
	cmd.Flags().BoolVar(&force, "force", false, "If true, use new gossip keys even if a peer lacks them.")
	c.AddFlags(cmd.Flags())
	return cmd
}

// driftWarnings names each live peer whose configuration differs from this host's, and then says what to do.
func driftWarnings(s admin.Status, now time.Time) (warnings []string) {
	remedy := ""
	for _, p := range s.Peers {
		if text := configdiff.FromPeer(s, p, now); text != "" {
			warnings = append(warnings, text)
			remedy = diagnosis.DriftRemedy(s, p)
		}
	}
	if remedy != "" {
		warnings = append(warnings, "to end the drift, "+remedy)
	}
	return warnings
}

const rolesHint = "A new client may need new roles in the cluster: kuberelay rbac prints them."

// unsafeSettings returns the errors that a process reports about the file that it has loaded.
func unsafeSettings(running *admin.ConfigStatus) []string {
	if running == nil {
		return nil
	}
	return running.Unsafe
}

// absentUsers returns check's warnings about the Unix users and groups in a process's file. If the
// caller cannot read that file, unknown names are reported only in the process's log.
func absentUsers(running *admin.ConfigStatus) []string {
	if running == nil {
		return nil
	}
	content, err := strictyaml.ReadFile(running.File)
	if err != nil {
		return nil
	}
	cfg, err := config.Parse(content, running.File)
	if err != nil {
		return nil
	}
	return cfg.AbsentUsers()
}

// reloadText lists what a reload changed. If the latest change came from an earlier reload, it lists
// that too.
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
	return fmt.Sprintf("%s\nThe last change was loaded %s ago, at %s:%s",
		text, command.Age(last.At, now), last.At.UTC().Format(time.RFC3339), list(last.Changed))
}
