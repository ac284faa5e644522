package usecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/connection"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// requestInterval is the polling interval of --wait.
const requestInterval = 2 * time.Second

// requestFlags hold the command line of kuberelay request.
type requestFlags struct {
	asked accesscontrol.GrantRequest
	time  time.Duration
	wait  bool
	conn  connection.Flags
}

// NewRequest returns the command kuberelay request.
func NewRequest(s command.Streams) *cobra.Command {
	f := &requestFlags{}
	cmd := &cobra.Command{
		Use:   "request [GRANT] [--reason=TEXT] [--for=DURATION] [--wait] [options]",
		Short: "Request temporary access to a cluster",
		Long: `Request additional permissions for a limited time, on the cluster of your
kubeconfig context. Without arguments, the command lists the grants that you can
request. You can omit GRANT if there is only one.

Access begins once the request has enough approvals. Some grants, meant for
emergencies, need no approval. Operators see every request and its reason.

Access lasts until the time is up or you run the command with --end. Watches and
sessions that use it are then closed.`,
		Example: `# List the grants that you can request
COMMAND

# Request the grant "everything", and wait for approval
COMMAND everything --for=30m --reason='ticket 4711: stuck rollout' --wait

# End the access early
COMMAND everything --end`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args: func(cmd *cobra.Command, args []string) error {
			if len(args) > 1 {
				return command.NewUsageError(cmd, fmt.Errorf("unexpected argument %q", args[1]))
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 1 {
				f.asked.Policy = args[0]
			}
			return f.run(cmd, s)
		},
	}
	command.AddGroup(cmd, "Options", func(fs *pflag.FlagSet) {
		fs.StringVar(&f.asked.Reason, "reason", "", "Why you need access. The reason is recorded and shown to operators.")
		fs.DurationVar(&f.time, "for", 0,
			"How long you need access, such as 30m. 0 means one hour, or the grant's maximum if that is shorter.")
		fs.BoolVar(&f.wait, "wait", false, "If true, wait until the request is approved or denied.")
		fs.BoolVar(&f.asked.End, "end", false, "If true, end the access or withdraw the pending request.")
	})
	command.AddGroup(cmd, "Connection Options, same as kubectl", func(fs *pflag.FlagSet) { f.conn.AddFlags(fs, cmd.Flags()) })
	command.Complete(cmd, "reason")
	command.Complete(cmd, "for", "15m", "1h", "4h")
	command.HideFlags(cmd, connection.ImpersonationFlags...)
	connection.CompleteKubeconfigNames(cmd, &f.conn)
	return cmd
}

func (f *requestFlags) run(cmd *cobra.Command, s command.Streams) error {
	flags := cmd.Flags()
	switch {
	case f.asked.End && (flags.Changed("reason") || flags.Changed("for") || f.wait):
		return command.NewUsageError(cmd, errors.New("--end cannot be combined with --reason, --for or --wait"))
	case f.asked.Reason == "" && (flags.Changed("for") || f.wait):
		return command.NewUsageError(cmd, errors.New("--reason is missing"))
	case flags.Changed("for") && f.time <= 0:
		return command.NewUsageError(cmd, fmt.Errorf("--for %v: must be more than zero", f.time))
	case f.time > 0:
		f.asked.For = f.time.String()
	}
	client, err := f.conn.EndpointClient(accesscontrol.GrantsPath)
	if err != nil {
		return err
	}
	if f.asked.Reason == "" && !f.asked.End {
		list, err := client.Grants(cmd.Context())
		if err != nil {
			return err
		}
		return writeGrants(s.Out, list, f.asked.Policy)
	}
	var state accesscontrol.GrantState
	if err := client.Do(cmd.Context(), http.MethodPost, f.asked, &state); err != nil {
		return err
	}
	if f.asked.End {
		_, err := fmt.Fprintf(s.Out, "%s on cluster %s: ended.\n",
			message.OneLine(state.Policy), message.OneLine(state.Cluster))
		return err
	}
	if _, err := fmt.Fprintln(s.Out, describeGrant(state)); err != nil || !f.wait || state.For == "" {
		return err
	}
	ctx, stop := command.UntilSignal(cmd.Context())
	defer stop()
	if state, err = awaitDecision(ctx, client, state); err != nil {
		return err
	}
	_, err = fmt.Fprintln(s.Out, describeGrant(state))
	return err
}

// describeGrant describes the state of an access request.
func describeGrant(g accesscontrol.GrantState) string {
	what := message.OneLine(g.Policy) + " on cluster " + message.OneLine(g.Cluster)
	if g.For == "" {
		return fmt.Sprintf("Granted: %s, until %s.", what, g.Until.Local().Format(time.RFC3339))
	}
	needs := fmt.Sprintf("%d of %s", len(g.ApprovedBy), message.Count(g.Approvals, "approval"))
	return fmt.Sprintf("Requested: %s for %s; it has %s. An operator approves it with: kuberelay approve %s",
		what, message.OneLine(g.For), needs, message.OneLine(g.Request))
}

// writeGrants lists the grants that can be requested, filtered by policy unless that is empty.
func writeGrants(w io.Writer, list []accesscontrol.GrantState, policy string) error {
	var rows [][]any
	for _, g := range list {
		if policy != "" && g.Policy != policy {
			continue
		}
		state := ""
		switch {
		case g.For != "":
			state = fmt.Sprintf("waits for approval (%d of %d)", len(g.ApprovedBy), g.Approvals)
		case !g.Until.IsZero():
			state = "granted until " + g.Until.Local().Format(time.RFC3339)
		case g.Denied != "":
			state = "denied" + reasonSuffix(g.DeniedReason)
		}
		rows = append(rows, []any{g.Policy, g.Cluster, g.MaxFor, g.Approvals, state})
	}
	if len(rows) == 0 {
		_, err := fmt.Fprintln(w, "There is nothing that you could request at this cluster.")
		return err
	}
	var b strings.Builder
	command.WriteTable(&b, "GRANT\tCLUSTER\tAT MOST\tAPPROVALS\tSTATE", rows)
	_, err := io.WriteString(w, strings.TrimPrefix(b.String(), "\n"))
	return err
}

// awaitDecision polls until an access request is no longer pending.
func awaitDecision(ctx context.Context, endpoint *connection.EndpointClient, asked accesscontrol.GrantState) (accesscontrol.GrantState, error) {
	tick := time.NewTicker(requestInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return asked, context.Cause(ctx)
		case <-tick.C:
		}
		list, err := endpoint.Grants(ctx)
		if err != nil {
			return asked, err
		}
		current := accesscontrol.GrantState{}
		for _, g := range list {
			if g.Cluster == asked.Cluster && g.Policy == asked.Policy {
				current = g
			}
		}
		switch {
		case current.Request != asked.Request:
			return asked, requestGoneError(asked.Request, current)
		case current.For == "":
			return current, nil
		}
	}
}

// requestGoneError says why a pending request has disappeared, as far as the queried host knows.
func requestGoneError(request string, current accesscontrol.GrantState) error {
	request = message.OneLine(request)
	switch {
	case current.Request != "":
		return fmt.Errorf("request %s was replaced by request %s", request, message.OneLine(current.Request))
	case current.Denied == request:
		return fmt.Errorf("request %s was refused%s", request, reasonSuffix(current.DeniedReason))
	}
	return fmt.Errorf("request %s was refused, withdrawn or not approved in time: ask an operator for the reason", request)
}

// reasonSuffix returns ": REASON", or "" if reason is empty.
func reasonSuffix(reason string) string {
	if reason == "" {
		return ""
	}
	return ": " + message.OneLine(reason)
}
