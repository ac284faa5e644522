package daemon

import (
	"net"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
)

// peersStatus is the part of the status that is about the peers, with remedies that name this
// host's files.
func (w wiring) peersStatus() admin.Status {
	c := w.d.current.Load().config
	files := peering.Files{Configuration: w.d.options.ConfigFile, Keys: c.Gossip.SecretKeyFiles}
	if c.Host != nil {
		files.Host = c.Host.Path
		bound, _, _ := net.SplitHostPort(c.Gossip.BindAddress)
		files.HostHasAddress = bound == c.Host.Address
	}
	return peering.Explain(w.d.peers.Status(), files)
}
