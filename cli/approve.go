package cli

import (
	"context"
	"fmt"
	"io"
	"math"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy"
)

func newRequests(s streams) *cobra.Command {
	var a approver
	cmd := &cobra.Command{
		Use:   "requests",
		Short: "List who requests more rights, and who has them",
		Long: `Lists the requests for grants that wait for approval, and the grants that are in
effect, on all hosts that gossip with this one. A request lapses after a day.` + approverHelp,
		Example:               "COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return a.do(cmd, func(ctx context.Context, by decider) error {
				grants, err := by.requests(ctx)
				if err != nil {
					return err
				}
				var b strings.Builder
				writeTable(&b, grantHeading, grantRows(admin.Status{Grants: grants}, time.Now()))
				if _, approver := by.(byListener); approver && b.Len() == 0 {
					b.WriteString("\nThere is no request or grant of which you are an approver.\n")
				} else if b.Len() == 0 {
					b.WriteString("\nNobody requests anything, and nothing is granted on request.\n")
				}
				_, err = io.WriteString(s.out, b.String()[1:])
				return err
			})
		},
	}
	a.addFlags(cmd, func(*pflag.FlagSet) {})
	return cmd
}

func newApprove(s streams) *cobra.Command {
	var a approver
	cmd := &cobra.Command{
		Use:   "approve REQUEST",
		Short: "Approve a request for more rights",
		Long: `Approves a request for a grant; kuberelay requests lists them with their IDs. It
takes effect when as many approvers have approved it as the configuration wants,
on all hosts that gossip with this one. The command lists the hosts that have
applied the approval, and names those that do not answer.

Only the approvers in the configuration of the grant can approve it: never their
own request, and not while they are revoked. With sudo, the user who logged in
counts.` + approverHelp,
		Example: `# On a host of kuberelay
COMMAND 3fa9c1d2e0

# From anywhere, as the user of a kubeconfig's context
COMMAND 3fa9c1d2e0 --context=prod`,
		DisableFlagsInUseLine: true,
		Args:                  exactly("REQUEST"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return a.suggest(cmd, func(st admin.Status) []string { return requestsOf(st, args, admin.GrantStatus.Waits) })
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.do(cmd, func(ctx context.Context, by decider) error {
				g, err := by.decide(ctx, proxy.Approval{Request: args[0]})
				if err != nil {
					return err
				}
				what := fmt.Sprintf("%s on cluster %s", message.OneLine(g.Policy), message.OneLine(g.Cluster))
				if g.Waits() {
					_, err = fmt.Fprintf(s.out, "Approved; %s gets %s after %d more.\n", message.OneLine(g.Client), what, g.Approvals-len(g.ApprovedBy))
				} else {
					_, err = fmt.Fprintf(s.out, "%s has %s until %s.\n", message.OneLine(g.Client), what, g.Until.Local().Format(time.RFC3339))
				}
				if err != nil {
					return err
				}
				return writeHosts(s, g.Hosts, applied)
			})
		},
	}
	a.addFlags(cmd, func(*pflag.FlagSet) {})
	return cmd
}

// loggedIn returns the ID of the user who logged in, which sudo does not change, from the file in
// which Linux has it; nil if nobody did.
func loggedIn(path string) *uint32 {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil
	}
	uid, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 32)
	if err != nil || uid == math.MaxUint32 {
		return nil
	}
	return new(uint32(uid))
}

func newDeny(s streams) *cobra.Command {
	var a approver
	var reason string
	cmd := &cobra.Command{
		Use:   "deny REQUEST [--reason=TEXT]",
		Short: "Refuse a request for more rights, or end what was granted",
		Long: `Refuses a request for a grant or, if it is in effect, ends it within a second,
with everything that was opened with it. kuberelay requests lists both. The
client's other rights are not affected; kuberelay revoke withdraws those, too.` + approverHelp,
		Example:               "COMMAND 3fa9c1d2e0 --reason='not during the freeze'",
		DisableFlagsInUseLine: true,
		Args:                  exactly("REQUEST"),
		ValidArgsFunction: func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
			return a.suggest(cmd, func(st admin.Status) []string {
				return requestsOf(st, args, func(admin.GrantStatus) bool { return true })
			})
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.do(cmd, func(ctx context.Context, by decider) error {
				g, err := by.decide(ctx, proxy.Approval{Request: args[0], Deny: true, Reason: reason})
				if err != nil {
					return err
				}
				if g.Waits() {
					_, err = fmt.Fprintf(s.out, "Request %s of %s for policy %q is refused.\n", message.OneLine(g.Request), message.OneLine(g.Client), g.Policy)
				} else {
					_, err = fmt.Fprintf(s.out, "%s no longer has %s on cluster %s.\n", message.OneLine(g.Client), message.OneLine(g.Policy), message.OneLine(g.Cluster))
				}
				if err != nil {
					return err
				}
				return writeHosts(s, g.Hosts, applied)
			})
		},
	}
	a.addFlags(cmd, func(fs *pflag.FlagSet) { fs.StringVar(&reason, "reason", "", "Reason, for the requester and the log.") })
	complete(cmd, "reason")
	return cmd
}

// requestsOf returns the IDs that can be named.
func requestsOf(s admin.Status, args []string, can func(admin.GrantStatus) bool) (ids []string) {
	for _, g := range s.Grants {
		if len(args) == 0 && can(g) {
			ids = append(ids, g.Request+"\t"+message.OneLine(g.Client)+", "+message.OneLine(g.Policy))
		}
	}
	return ids
}
