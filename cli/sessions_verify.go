package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cli/sessions"
	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newSessionsVerify(s streams) *cobra.Command {
	var a archive
	var auditLogs []string
	cmd := &cobra.Command{
		Use:   "verify [--audit-log=FILE]...",
		Short: "Find recordings that are missing or changed",
		Long: `Reads every recording and compares it with the index, whose entries are chained
by their hashes. That needs no key, and can take minutes.

Whoever can write the directory can also rewrite the whole index. To find that,
name copies of the audit log that were kept elsewhere. A log may have the events
of several hosts.

The exit code is 0 if all is intact; 1 otherwise, with a line for each problem;
and 4 if no process answers. Notes, such as what was not checked, go to standard
error and are no failure.`,
		Example: `# With the audit log and its rotated part
COMMAND --audit-log=audit.log --audit-log=audit.log.1.gz

# Copies of two hosts' directories, and one audit log of both
COMMAND --directory=a --directory=b --audit-log=all.jsonl`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			request := admin.SessionRequest{Action: "verify"}
			if len(auditLogs) > 0 {
				logs, err := sessions.OpenAuditLogs(auditLogs)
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
				fmt.Fprintln(s.out, message.OneLine(problem))
			}
			for _, note := range report.Notes {
				fmt.Fprintln(s.err, "note:", message.OneLine(note))
			}
			counts := fmt.Sprintf("%d intact, %d still running", report.Checked, report.Running)
			if len(auditLogs) > 0 {
				counts += fmt.Sprintf(", %d confirmed by the audit log", report.Anchored)
			}
			if len(report.Problems) > 0 {
				return fmt.Errorf("the verification has failed: %s", counts)
			}
			fmt.Fprintf(s.out, "No recording is missing or changed: %s.\n", counts)
			if report.Head != "" {
				fmt.Fprintf(s.out, "The chain ends with %s.\n", message.OneLine(report.Head))
			}
			return nil
		},
	}
	cmd.Flags().SortFlags = false
	cmd.Flags().StringArrayVar(&auditLogs, "audit-log", nil, "Path of an audit log, plain or in gzip, to compare the chain with. Can be repeated.")
	a.addFlags(cmd)
	return cmd
}
