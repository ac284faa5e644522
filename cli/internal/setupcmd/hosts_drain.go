package setupcmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
)

func newHostsDrain(s command.Streams) *cobra.Command {
	var c control.Flags
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "drain [--wait=DURATION]",
		Short: "Take this host out of load balancing for maintenance",
		Long: `Take this host out of load balancing for maintenance. Every "kuberelay proxy"
sends new requests to other hosts, and /readyz returns 503 so that load
balancers do the same. The command gives their health checks 3 s to notice. If
your load balancer takes longer, wait before you stop the host.

Draining does not close connections or reject requests. Open exec sessions and
port forwards continue, and the command reports how many remain. Proxies move
their watches when the host stops. The host still serves clients that connect
directly, and proxies that have no other host.

The drain survives restarts and lasts until you run "kuberelay hosts undrain".
You can see it in "kuberelay hosts list" on any host.`,
		Example: `# Restart once the last exec session has ended
COMMAND --wait=1h && systemctl restart kuberelay`,
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if wait < 0 {
				return command.NewUsageError(cmd, fmt.Errorf("--wait %v: must not be negative", wait))
			}
			return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
				done, err := client.DrainHost(ctx)
				if err != nil {
					return err
				}
				status, err := client.Status(ctx)
				if err != nil {
					return err
				}
				for _, warning := range drainWarnings(done, status) {
					fmt.Fprintln(s.Err, "warning: "+warning)
				}
				_, err = fmt.Fprintf(s.Out, "This host is drained: proxies and load balancers use another one if they can.\n%s\n",
					stillOpen(status.InFlight))
				if err != nil || wait == 0 {
					return err
				}
				return awaitSessions(ctx, s.Out, client.Status, status.InFlight, wait)
			})
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0,
		"How long to wait for exec sessions and port forwards to end, such as 1h. The command fails "+
			"if any remain after that time. 0 means do not wait.")
	command.Complete(cmd, "wait")
	c.AddFlags(cmd.Flags())
	return cmd
}

func newHostsUndrain(s command.Streams) *cobra.Command {
	var c control.Flags
	cmd := &cobra.Command{
		Use:   "undrain",
		Short: "Return this host to load balancing",
		Long: `Return this host to load balancing after "kuberelay hosts drain". The command
gives health checks 3 s to notice. If your load balancer takes longer, wait
before you drain the next host.`,
		Example:               "COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
				done, err := client.UndrainHost(ctx)
				if err != nil {
					return err
				}
				text := "This host is no longer drained.\n"
				if done.Unchanged {
					text = "This host was not drained; nothing changed.\n"
				}
				_, err = io.WriteString(s.Out, text)
				return err
			})
		},
	}
	c.AddFlags(cmd.Flags())
	return cmd
}

func drainWarnings(done admin.HostDrain, s admin.Status) (all []string) {
	if done.Unsaved {
		all = append(all, "the configuration has no stateFile, so a restart ends the drain")
	}
	if !diagnosis.HasUndrainedPeer(s) {
		all = append(all,
			"this host knows no other that is alive and not drained: proxies keep using it, and a load balancer may have no host left")
	}
	return all
}

// stillOpen says what a stop of the host would end or move.
func stillOpen(n admin.InFlightStatus) string {
	text := "No exec session or port forward is open."
	if n.Upgrades > 0 {
		text = fmt.Sprintf("Exec sessions and port forwards that are still open: %d. Stopping the host would end them.",
			n.Upgrades)
	}
	if streams := n.Watches + n.Logs; streams > 0 {
		text += fmt.Sprintf(" Watches and followed logs: %d; proxies move theirs when the host stops.", streams)
	}
	return text
}

// awaitSessions waits until no exec session or port forward is open, and prints each change of their number.
func awaitSessions(
	ctx context.Context, out io.Writer, ask func(context.Context) (admin.Status, error),
	open admin.InFlightStatus, limit time.Duration,
) error {
	for end := time.Now().Add(limit); open.Upgrades > 0; {
		if time.Until(end) <= 0 {
			return fmt.Errorf("exec sessions and port forwards that are still open after %v: %d. The host stays drained; kuberelay status shows whose they are",
				limit, open.Upgrades)
		}
		time.Sleep(min(time.Second, time.Until(end)))
		status, err := ask(ctx)
		if err != nil {
			return err
		}
		if status.InFlight.Upgrades != open.Upgrades {
			fmt.Fprintln(out, stillOpen(status.InFlight))
		}
		open = status.InFlight
	}
	return nil
}
