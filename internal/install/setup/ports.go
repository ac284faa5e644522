package setup

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/install/socketunit"
)

// portOf returns the port of a TCP address, and false for any other address.
func portOf(address string) (int, bool) {
	host, text := splitAddress(address)
	port, err := strconv.Atoi(text)
	return port, err == nil && port > 0 && host != "systemd" && host != "unix"
}

// ports returns the TCP ports of a configuration, each with a description of its use.
func ports(cfg *config.Configuration) map[int]string {
	all := make(map[int]string)
	add := func(address, owner string) {
		if port, ok := portOf(address); ok {
			all[port] = owner
		}
	}
	add(cfg.Admin.Address, "admin.address")
	add(cfg.Admin.MetricsAddress, "admin.metricsAddress")
	add(cfg.Gossip.BindAddress, "gossip")
	add(cfg.Gossip.Relay.BindAddress, "the relay")
	for i := range cfg.Listeners {
		add(cfg.Listeners[i].Address, "the listener "+cfg.Listeners[i].Name)
	}
	return all
}

// firstUnprivilegedPort is the lowest port that the service can bind, because it has no capabilities.
const firstUnprivilegedPort = 1024

// checkAvailable returns an error unless a new listener can have a TCP address. It warns if the service may
// not get the port, although this command can.
func checkAvailable(ctx context.Context, address string) (warnings []string, _ error) {
	if socketunit.Holds(ctx, address) {
		return []string{"a socket unit holds " + address + ": if kuberelay was started without that socket, restart it instead of a reload"}, nil
	}
	if port, _ := portOf(address); port < firstUnprivilegedPort {
		warnings = append(warnings, fmt.Sprintf("the port %d is below %d, so unless kuberelay has CAP_NET_BIND_SERVICE, it cannot reload or start "+
			"until a socket unit holds that port (docs/install.md#socket-activation)", port, firstUnprivilegedPort))
	}
	return warnings, checkBindable(ctx, address)
}

// checkBindable returns an error unless this machine can listen at a TCP address now.
func checkBindable(ctx context.Context, address string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}
