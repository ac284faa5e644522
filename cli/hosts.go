package cli

import (
	"fmt"
	"io"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// writeHosts has a line for each host that has applied a decision, and a warning about those
// that have not answered. Without gossip it writes nothing.
func writeHosts(s streams, hosts *admin.Hosts, describe func(admin.HostEffect) string) error {
	if hosts == nil {
		return nil
	}
	var b strings.Builder
	for i, h := range hosts.Applied {
		here, what := "", describe(h)
		if i == 0 {
			here = " (here)"
		}
		if h.Unknown {
			what = "not in its configuration; applies once it is"
		}
		fmt.Fprintf(&b, "  host %s%s: %s\n", message.OneLine(h.Host), here, what)
	}
	if _, err := io.WriteString(s.out, b.String()); err != nil || len(hosts.Silent) == 0 {
		return err
	}
	_, err := fmt.Fprintf(s.err, "warning: no answer from %s. A host that is down or cut off applies this once it is back; if it still serves clients, run the command there, too.\n",
		message.OneLine(strings.Join(hosts.Silent, ", ")))
	return err
}

// applied describes a decision that ends nothing.
func applied(admin.HostEffect) string { return "applied" }
