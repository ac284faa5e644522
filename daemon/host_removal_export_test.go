package daemon

import "github.com/kuberelay/kuberelay/admin"

// Operations are those of the control socket, which a simulated network does not have.
func Operations(d *Daemon) admin.Operations { return d.controlOptions().Operations }

// InFlight counts the open requests, including passthrough connections, which the status leaves out.
func InFlight(d *Daemon) int { return d.registry.Len() }
