package operatecmd

import (
	"context"
	"fmt"
	"net/url"
	"slices"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/text/message"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// NewDrain returns the command kuberelay drain.
func NewDrain(s command.Streams) *cobra.Command {
	return drainCommand(s, &cobra.Command{
		Use:   "drain CLUSTER UPSTREAM",
		Short: "Take an API server out of load balancing for maintenance",
		Long: `Take an API server out of load balancing until you run "kuberelay undrain".

New requests and open watches move to the cluster's other API servers. Other
requests in flight are allowed to finish; "kuberelay status" shows how many
remain. Connections through passthrough and connect listeners are closed.
kuberelay keeps checking the server's health, and uses it as a fallback if no
other server is available.

The drain applies to this host and its gossip peers. The output shows what each
host has moved and what is still open. Hosts that do not respond are listed, and
apply the drain when they return.`,
		Example: `# Drain 10.0.0.11 before you upgrade it
COMMAND prod 10.0.0.11:6443`,
	}, (*admin.Client).Drain, describeDrain, describeDrainOnHost)
}

// NewUndrain returns the command kuberelay undrain.
func NewUndrain(s command.Streams) *cobra.Command {
	return drainCommand(s, &cobra.Command{
		Use:   "undrain CLUSTER UPSTREAM",
		Short: "Return a drained API server to load balancing",
		Long: `Return a drained API server to load balancing on this host and its gossip peers.
It does not matter on which host you ran "kuberelay drain".`,
		Example: `# Use 10.0.0.11 again after its upgrade
COMMAND prod 10.0.0.11:6443`,
	}, (*admin.Client).Undrain, describeUndrain, control.DescribeApplied)
}

// describeDrain describes the effect of a drain.
func describeDrain(e admin.DrainEffect) string {
	if e.StillUsed {
		return "is draining, but is still used: no other API server of the cluster is available"
	}
	return "is draining: it gets no new requests while another one is available"
}

// describeDrainOnHost describes the effect of a drain on one host.
func describeDrainOnHost(h admin.HostEffect) string {
	text := fmt.Sprintf("watches and logs that leave it: %d; other requests and sessions still open: %d", h.Ended, h.Open)
	if h.Used {
		text += "; still used, as no other API server is available"
	}
	return text
}

// describeUndrain describes the effect of an undrain.
func describeUndrain(e admin.DrainEffect) string {
	if e.Unchanged {
		return "was not draining; nothing changed"
	}
	return "is used again"
}

// drainCommand adds what drain and undrain have in common.
func drainCommand(
	s command.Streams, cmd *cobra.Command, change func(*admin.Client, context.Context, string, string) (admin.DrainEffect, error),
	describe func(admin.DrainEffect) string, describeHost func(admin.HostEffect) string,
) *cobra.Command {
	var c control.Flags
	cmd.Args = command.Exactly("CLUSTER", "UPSTREAM")
	cmd.DisableFlagsInUseLine = true
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
			server := args[1]
			if u, err := url.Parse(server); err == nil && u.Host != "" { // also accept the server's URL
				server = upstream.HostPort(u)
			}
			effect, err := change(client, ctx, args[0], server)
			if err != nil {
				return err
			}
			out := s.Out
			level := ""
			if effect.StillUsed {
				out = s.Err
				level = "warning: "
			}
			if _, err := fmt.Fprintf(out, "%s%s of cluster %s %s.\n", level, server, args[0], describe(effect)); err != nil {
				return err
			}
			err = control.WriteHosts(s, effect.Hosts, describeHost)
			status, _ := client.Status(ctx) // the change has succeeded in any case
			command.WriteOutcome(s, otherAddressWarnings(status, args[0], server), "")
			return err
		})
	}
	cmd.ValidArgsFunction = func(cmd *cobra.Command, args []string, _ string) ([]string, cobra.ShellCompDirective) {
		return c.Suggest(cmd, func(st admin.Status) []string { return drainable(st, args) })
	}
	c.AddFlags(cmd.Flags())
	return cmd
}

// otherAddressWarnings names the undrained addresses through which a drained server may still get requests. A server
// that is DOWN gets none, and may never be undrained.
func otherAddressWarnings(s admin.Status, cluster, server string) (warnings []string) {
	i := slices.IndexFunc(s.Clusters, func(c admin.ClusterStatus) bool { return c.Name == cluster })
	if i < 0 {
		return nil
	}
	inUse := slices.DeleteFunc(slices.Clone(s.Clusters[i].Upstreams), func(u admin.UpstreamStatus) bool {
		return u.State == admin.StateDown || u.Through != ""
	})
	i = slices.IndexFunc(inUse, func(u admin.UpstreamStatus) bool { return u.Draining && (u.ID == server || u.Name == server) })
	if i < 0 {
		return nil
	}
	var others []string
	for _, u := range inUse {
		if !u.Draining && u.Alias != inUse[i].Alias {
			others = append(others, u.ID)
		}
	}
	if len(others) == 0 {
		return nil
	}
	return []string{fmt.Sprintf("the same API server may still get requests through %s. "+
		"If it must get none, also drain each address that leads to it, and undrain them all afterwards", message.List(others))}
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
