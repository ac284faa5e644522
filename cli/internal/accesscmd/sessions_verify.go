package accesscmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/recording/playback"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newSessionsVerify(s command.Streams) *cobra.Command {
	var a archive
	var auditLogs []string
	cmd := &cobra.Command{
		Use:   "verify [--audit-log=FILE]...",
		Short: "Check for missing or modified recordings",
		Long: `Verify every recording against the hash-chained index. This needs no decryption
key, and can take several minutes.

Anyone with write access to the directory can rewrite the whole index. To detect
that, pass --audit-log with a copy of the audit log that was stored elsewhere.
One log can contain events from several hosts.

The exit code is 0 if everything is intact, 1 if there are problems (one is
printed per line), and 4 if the daemon does not respond. Notes, such as skipped
checks, go to standard error and do not affect the exit code.`,
		Example: `# Verify against the current and the rotated audit log
COMMAND --audit-log=audit.log --audit-log=audit.log.1.gz

# Verify copies of two hosts' recordings against a combined audit log
COMMAND --directory=a --directory=b --audit-log=all.jsonl`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := admin.SessionRequest{Action: "verify"}
			if len(auditLogs) > 0 {
				logs, err := playback.OpenAuditLogs(auditLogs)
				if err != nil {
					return fmt.Errorf("--audit-log: %w", err)
				}
				defer logs.Close()
				request.AuditLog = logs
			}
			var report recording.Report
			if err := a.fetch(cmd.Context(), cmd, request, &report); err != nil {
				return err
			}
			if len(auditLogs) > 0 {
				report.RequireAnchor()
			}
			for _, problem := range report.Problems {
				fmt.Fprintln(s.Out, message.OneLine(problem))
			}
			for _, note := range report.Notes {
				fmt.Fprintln(s.Err, "note:", message.OneLine(note))
			}
			counts := fmt.Sprintf("%d intact, %d still running", report.Checked, report.Running)
			if len(auditLogs) > 0 {
				counts += fmt.Sprintf(", %d confirmed by the audit log", report.Anchored)
			}
			if len(report.Problems) > 0 {
				return fmt.Errorf("the verification has failed: %s", counts)
			}
			fmt.Fprintf(s.Out, "No recording is missing or changed: %s.\n", counts)
			if report.Head != "" {
				fmt.Fprintf(s.Out, "The chain ends with %s.\n", message.OneLine(report.Head))
			}
			return nil
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringArrayVar(&auditLogs, "audit-log", nil,
		"Path to an audit log, plain or gzipped, to verify the index against. Can be repeated.")
	a.addFlags(cmd)
	return cmd
}
