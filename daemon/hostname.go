package daemon

import (
	"cmp"
	"os"

	"github.com/kuberelay/kuberelay/config"
)

// hostName returns the name of this host in audit events and recordings, which is also the name that its peers know.
func hostName(c *config.Configuration) string {
	machine, _ := os.Hostname() // without a name, events have none
	return cmp.Or(c.Gossip.NodeName, machine)
}
