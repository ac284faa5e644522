package setup

import (
	"context"
	"net"
	"strconv"

	"github.com/kuberelay/kuberelay/config"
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

// checkBindable returns an error unless this machine can listen at a TCP address now.
func checkBindable(ctx context.Context, address string) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return err
	}
	return l.Close()
}
