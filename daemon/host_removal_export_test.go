package daemon

import "context"

// RemoveHost is kuberelay hosts remove, for tests whose simulated network has no control socket.
func RemoveHost(ctx context.Context, d *Daemon, host string, on bool) error {
	_, err := d.controlOptions().Operations.RemoveHost(ctx, host, on)
	return err
}

// InFlight counts the open requests, including passthrough connections, which the status leaves out.
func InFlight(d *Daemon) int { return d.registry.Len() }
