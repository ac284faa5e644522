package doctor

import (
	"context"
	"strings"
)

// relayPort checks that the relay's port is free. It runs when kuberelay is not running.
func (d *doctor) relayPort(ctx context.Context, address string) []Finding {
	f := &findings{of: "relay"}
	if address != "" && !strings.HasPrefix(address, "systemd:") {
		d.port(ctx, f, address)
	}
	return f.list
}
