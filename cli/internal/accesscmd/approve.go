package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// NewRequests returns the command kuberelay requests.
func NewRequests(s command.Streams) *cobra.Command {
	var a approver
	cmd := &cobra.Command{
		Use:   "requests",
		Short: "List pending, active and suspended access requests",
		Long: `List pending and active access requests on this host and its gossip peers. A
pending request expires after one day.

Approved access is listed as SUSPENDED while this host's configuration does not
permit it. It returns if the configuration does so again before it expires. To
end it for good, run "kuberelay deny".` + approverHelp,
		Example:               "COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.do(cmd, func(ctx context.Context, by decider) error {
				grants, err := by.requests(ctx)
				if err != nil {
					return err
				}
				var b strings.Builder
				command.WriteTable(&b, control.GrantHeading, control.GrantRows(grants, time.Now()))
				if _, approver := by.(byListener); approver && b.Len() == 0 {
					b.WriteString("\nThere is no request or grant of which you are an approver.\n")
				} else if b.Len() == 0 {
					b.WriteString("\nThere are no pending or active access requests.\n")
				}
				_, err = io.WriteString(s.Out, b.String()[1:])
				return err
			})
		},
	}
	a.addFlags(cmd, func(*pflag.FlagSet) {})
	return cmd
}

// NewApprove returns the command kuberelay approve.
func NewApprove(s command.Streams) *cobra.Command {
	var a approver
	cmd := &cobra.Command{
		Use:   "approve REQUEST",
		Short: "Approve an access request",
		Long: `Approve an access request. To find its ID, run "kuberelay requests".

Once the request has the required number of approvals, it takes effect on this
host and its gossip peers. The output shows which hosts applied the approval and
which did not respond.

You must be listed in the grant's approvers. You cannot approve your own
request, or approve while you are revoked. Under sudo, the approver is the user
who originally logged in.` + approverHelp,
		Example: `# Approve a request on a kuberelay host
COMMAND 3fa9c1d2e0

# Approve it from any machine, as the user of a kubeconfig context
COMMAND 3fa9c1d2e0 --context=prod`,
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("REQUEST"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return a.Suggest(cmd, func(st admin.Status) []string { return requestsOf(st, args, admin.GrantStatus.Waits) })
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.do(cmd, func(ctx context.Context, by decider) error {
				g, err := by.decide(ctx, accesscontrol.Approval{Request: args[0]})
				if err != nil {
					return err
				}
				what := fmt.Sprintf("%s on cluster %s", message.OneLine(g.Policy), message.OneLine(g.Cluster))
				if g.Waits() {
					_, err = fmt.Fprintf(s.Out, "Approved; %s gets %s after %d more.\n",
						message.OneLine(g.Client), what, g.Approvals-len(g.ApprovedBy))
				} else {
					_, err = fmt.Fprintf(s.Out, "%s has %s until %s.\n",
						message.OneLine(g.Client), what, g.Until.Local().Format(time.RFC3339))
				}
				if err != nil {
					return err
				}
				return control.WriteHosts(s, g.Hosts, control.DescribeApplied)
			})
		},
	}
	a.addFlags(cmd, func(*pflag.FlagSet) {})
	return cmd
}

// NewDeny returns the command kuberelay deny.
func NewDeny(s command.Streams) *cobra.Command {
	var a approver
	var reason string
	cmd := &cobra.Command{
		Use:   "deny REQUEST [--reason=TEXT]",
		Short: "Deny an access request, or end the access that it granted",
		Long: `Deny an access request. To find its ID, run "kuberelay requests".

If the request is already active, the access ends within a second, and so do the
watches and sessions that use it. The client keeps its other permissions. To
remove those too, use "kuberelay revoke".

You can also end access that a configuration change has suspended, so that it
does not return.` + approverHelp,
		Example:               "COMMAND 3fa9c1d2e0 --reason='not during the freeze'",
		DisableFlagsInUseLine: true,
		Args:                  command.Exactly("REQUEST"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return a.Suggest(cmd, func(st admin.Status) []string {
				return requestsOf(st, args, func(admin.GrantStatus) bool { return true })
			})
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.do(cmd, func(ctx context.Context, by decider) error {
				g, err := by.decide(ctx, accesscontrol.Approval{Request: args[0], Deny: true, Reason: reason})
				if err != nil {
					return err
				}
				if _, err := fmt.Fprintln(s.Out, describeDenied(g)); err != nil {
					return err
				}
				return control.WriteHosts(s, g.Hosts, control.DescribeApplied)
			})
		},
	}
	a.addFlags(cmd, func(fs *pflag.FlagSet) {
		fs.StringVar(&reason, "reason", "", "Reason to show to the requester and write to the log.")
	})
	command.Complete(cmd, "reason")
	return cmd
}

// describeDenied says what a denial has refused or ended.
func describeDenied(g admin.GrantStatus) string {
	client := message.OneLine(g.Client)
	request := message.OneLine(g.Request)
	switch {
	case g.Waits():
		return fmt.Sprintf("Request %s of %s for policy %q is refused.", request, client, g.Policy)
	case g.Policy == "": // the grant is no longer configured
		return fmt.Sprintf("%s no longer has the access of request %s.", client, request)
	}
	return fmt.Sprintf("%s no longer has %s on cluster %s.", client, message.OneLine(g.Policy), message.OneLine(g.Cluster))
}

// requestsOf returns completions for the access requests that satisfy can.
func requestsOf(s admin.Status, args []string, can func(admin.GrantStatus) bool) (ids []string) {
	for _, g := range control.AllGrants(s) {
		if len(args) == 0 && can(g) {
			policy := cmp.Or(g.Policy, "a grant that is no longer configured")
			ids = append(ids, g.Request+"\t"+message.OneLine(g.Client)+", "+message.OneLine(policy))
		}
	}
	return ids
}
