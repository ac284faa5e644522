package cli

import (
	"context"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
)

func newDrain(s streams) *cobra.Command {
	return drainCommand(s, &cobra.Command{
		Use:   "drain CLUSTER UPSTREAM",
		Short: "Take an API server out of use",
		Long: `Takes an API server out of use for maintenance: new requests go to the cluster's
other API servers, and watches move there. Other open requests may finish;
kuberelay status shows how many there are. Connections of passthrough and
connect listeners are closed. The server is still probed, and is used if no
other one is available. The drain lasts until kuberelay undrain.

It applies on all hosts that gossip with this one, which are listed with what
they have moved and what is still open. Hosts that do not answer are named, and
apply it once they are back.`,
		Example: `# Before 10.0.0.11 is upgraded
COMMAND prod 10.0.0.11:6443`,
	}, (*admin.Client).Drain, drained, drainedAt)
}

func newUndrain(s streams) *cobra.Command {
	return drainCommand(s, &cobra.Command{
		Use:   "undrain CLUSTER UPSTREAM",
		Short: "Let an API server be used again",
		Long: `Ends the effect of kuberelay drain, on whichever host it was run: the API server
is used again. This applies on all hosts that gossip with this one.`,
		Example: `# After 10.0.0.11 was upgraded
COMMAND prod 10.0.0.11:6443`,
	}, (*admin.Client).Undrain, undrained, applied)
}

// drained describes the effect of a drain.
func drained(e admin.DrainEffect) string {
	if e.StillUsed {
		return "is draining, but is still used: no other API server of the cluster is available"
	}
	return "is draining: it gets no new requests while another one is available"
}

// drainedAt describes the effect of a drain on one host.
func drainedAt(h admin.HostEffect) string {
	text := fmt.Sprintf("watches and logs that leave it: %d; other requests and sessions still open: %d", h.Ended, h.Open)
	if h.Used {
		text += "; still used, as no other API server is available"
	}
	return text
}

// undrained describes the effect of the end of a drain.
func undrained(e admin.DrainEffect) string {
	if e.Unchanged {
		return "was not draining; nothing changed"
	}
	return "is used again"
}

// drainCommand adds what drain and undrain have in common.
func drainCommand(s streams, cmd *cobra.Command, change func(*admin.Client, context.Context, string, string) (admin.DrainEffect, error), describe func(admin.DrainEffect) string, describeHost func(admin.HostEffect) string) *cobra.Command {
	var c control
	cmd.Args = exactly("CLUSTER", "UPSTREAM")
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.do(cmd, func(ctx context.Context, client *admin.Client) error {
			server := args[1]
			if u, err := config.ParseServer(server); err == nil { // as servers are written in the configuration
				server = u.Host
			}
			effect, err := change(client, ctx, args[0], server)
			if err != nil {
				return err
			}
			out, level := s.out, ""
			if effect.StillUsed {
				out, level = s.err, "warning: "
			}
			if _, err := fmt.Fprintf(out, "%s%s of cluster %s %s.\n", level, server, args[0], describe(effect)); err != nil {
				return err
			}
			return writeHosts(s, effect.Hosts, describeHost)
		})
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		return c.suggest(cmd, func(st admin.Status) []string { return drainable(st, args) })
	}
	c.addFlags(cmd.Flags())
	return cmd
}

// drainable returns the names that can follow args: clusters, then the cluster's
// upstreams.
func drainable(s admin.Status, args []string) []string {
	var names []string
	for _, c := range s.Clusters {
		switch {
		case len(args) == 0:
			names = append(names, c.Name)
		case len(args) == 1 && args[0] == c.Name:
			for _, u := range c.Upstreams {
				names = append(names, u.ID)
				if u.Name != "" && !slices.Contains(names, u.Name) {
					names = append(names, u.Name)
				}
			}
		}
	}
	return names
}
