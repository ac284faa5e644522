package control

import (
	"fmt"
	"io"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/command"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// WriteHosts prints a line for each host that confirmed a decision. It warns about hosts that did not
// respond, or did not save or apply the decision. Without gossip it prints nothing.
func WriteHosts(s command.Streams, hosts *admin.Hosts, describe func(admin.HostEffect) string) error {
	if hosts == nil {
		return nil
	}
	var b, warnings strings.Builder
	for i, h := range hosts.Applied {
		here := ""
		what := describe(h)
		if i == 0 {
			here = " (here)"
		}
		switch {
		case h.Mistimed:
			what = "no effect"
			fmt.Fprintf(&warnings, "warning: this has no effect on %s, because the hosts' clocks differ. Synchronise them with NTP, and repeat the command.\n",
				message.OneLine(h.Host))
		case h.Unknown:
			what = "not in its configuration; applies once it is"
		}
		if h.Unsaved {
			fmt.Fprintf(&warnings, "warning: %s has not saved this to its state file, and loses it if it restarts while its peers are down. See kuberelay status there.\n",
				message.OneLine(h.Host))
		}
		fmt.Fprintf(&b, "  host %s%s: %s\n", message.OneLine(h.Host), here, what)
	}
	if len(hosts.Silent) > 0 {
		fmt.Fprintf(&warnings, "warning: no response from %s. A host that is down or cut off applies this once it is back; if it still serves clients, run the command there, too.\n",
			message.OneLine(strings.Join(hosts.Silent, ", ")))
	}
	if _, err := io.WriteString(s.Out, b.String()); err != nil {
		return err
	}
	_, err := io.WriteString(s.Err, warnings.String())
	return err
}

// DescribeApplied describes the effect of a decision for which there are no counts to report.
func DescribeApplied(admin.HostEffect) string { return "applied" }
