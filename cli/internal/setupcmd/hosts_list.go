package setupcmd

import (
	"context"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
)

func newHostsList(s command.Streams) *cobra.Command {
	var c control.Flags
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the hosts in this installation",
		Long: `List the hosts in this installation, as seen from this host.

A host is alive, dead (unresponsive), left (shut down cleanly) or removed. It
can also be drained. An absent host stays in the list for 14 days, or until you
run "kuberelay hosts remove". KEYS shows the IDs of a host's gossip keys; the
host encrypts with the first one.

In scripts, use "kuberelay status -o json" to get the same information.`,
		Example:               "COMMAND",
		DisableFlagsInUseLine: true,
		ValidArgsFunction:     cobra.NoFileCompletions,
		Args:                  command.NoArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.Do(cmd, func(ctx context.Context, client *admin.Client) error {
				status, err := client.Status(ctx)
				if err != nil {
					return err
				}
				_, err = io.WriteString(s.Out, hostsTable(status, time.Now()))
				return err
			})
		},
	}
	c.AddFlags(cmd.Flags())
	return cmd
}

// hostsTable lists this host, its peers, and the removed hosts.
func hostsTable(s admin.Status, now time.Time) string {
	if len(s.Peers) == 0 {
		return "This host has no peers: its configuration has no gossip section.\n"
	}
	var rows [][]any
	for _, p := range s.Peers {
		name := p.Name
		urls := slices.Collect(maps.Values(p.Services))
		if p.Self {
			name += " (this one)"
			for _, l := range s.Listeners {
				urls = append(urls, l.AdvertiseURL)
			}
		}
		slices.Sort(urls)
		rows = append(rows, []any{
			name, control.HostState(p), command.Age(p.LastHeard, now), p.Version,
			p.Address, strings.Join(p.KeyIDs, ","), strings.Join(urls, " "),
		})
	}
	for _, r := range s.RemovedHosts {
		if !slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool { return p.Name == r.Name }) {
			rows = append(rows, []any{r.Name, admin.PeerRemoved, "", "", "", "", strings.Join(r.URLs, " ")})
		}
	}
	var b strings.Builder
	control.WriteProblems(&b, diagnosis.OfMembers(s.Peers), true)
	command.WriteTable(&b, "HOST\tSTATE\tHEARD\tVERSION\tADDRESS\tKEYS\tURL", rows)
	return strings.TrimPrefix(b.String(), "\n")
}
