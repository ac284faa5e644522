package cli

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

func newHostsList(s streams) *cobra.Command {
	var c control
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
		Args:                  noArguments,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return c.do(cmd, func(ctx context.Context, client *admin.Client) error {
				status, err := client.Status(ctx)
				if err != nil {
					return err
				}
				_, err = io.WriteString(s.out, hostsTable(status, time.Now()))
				return err
			})
		},
	}
	c.addFlags(cmd.Flags())
	return cmd
}

// hostsTable lists this host, its peers, and the removed hosts.
func hostsTable(s admin.Status, now time.Time) string {
	if len(s.Peers) == 0 {
		return "This host has no peers: its configuration has no gossip section.\n"
	}
	var rows [][]any
	for _, p := range s.Peers {
		name, urls := p.Name, slices.Collect(maps.Values(p.Services))
		if p.Self {
			name += " (this one)"
			for _, l := range s.Listeners {
				urls = append(urls, l.AdvertiseURL)
			}
		}
		slices.Sort(urls)
		rows = append(rows, []any{
			name, hostState(p), age(p.LastHeard, now), p.Version,
			p.Address, strings.Join(p.KeyIDs, ","), strings.Join(urls, " "),
		})
	}
	for _, r := range s.RemovedHosts {
		if !slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool { return p.Name == r.Name }) {
			rows = append(rows, []any{r.Name, admin.PeerRemoved, "", "", "", "", strings.Join(r.URLs, " ")})
		}
	}
	var b strings.Builder
	writeHostProblems(&b, s.Peers)
	writeTable(&b, "HOST\tSTATE\tHEARD\tVERSION\tADDRESS\tKEYS\tURL", rows)
	return strings.TrimPrefix(b.String(), "\n")
}

// writeHostProblems writes a line for each name conflict, skewed clock and removed host that still
// runs, and one line if a rotation of the gossip key is incomplete.
func writeHostProblems(b *strings.Builder, peers []admin.PeerStatus) {
	var own, otherKeys []string
	for _, p := range peers {
		name := message.OneLine(p.Name)
		if p.NameConflict != "" {
			fmt.Fprintf(b, "TWO INSTANCES ARE NAMED %s, at %s and %s: change gossip.nodeName on one of them\n",
				name, message.OneLine(p.Address), message.OneLine(p.NameConflict))
		}
		if p.ClockOffsetSeconds != 0 {
			fmt.Fprintf(b, "CLOCKS DIFFER: that of %s is %s this host's; synchronise both with NTP\n",
				name, p.ClockDifference())
		}
		switch {
		case p.State == admin.PeerRemoved:
			fmt.Fprintf(b, "THE HOST %s WAS REMOVED, BUT STILL RUNS: stop it, or run kuberelay hosts remove --undo\n", name)
		case p.Self:
			own = p.KeyIDs
		case p.State == admin.PeerAlive && len(own) > 1 && slices.Equal(p.KeyIDs, own[:1]): // the peer has only the old key
			otherKeys = append(otherKeys, name)
		}
	}
	if len(otherKeys) > 0 {
		fmt.Fprintf(b, "The gossip key %s is missing on %s: copy its file there, and reload.\n",
			message.OneLine(own[len(own)-1]), strings.Join(otherKeys, ", "))
	}
}
