// Package socketunit tells commands where systemd's socket units listen.
package socketunit

import (
	"context"
	"net"
	"os/exec"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// timeout bounds each query of systemd or of the running process.
const timeout = 5 * time.Second

// Resolve returns a copy of a configuration in which each systemd:NAME address is replaced with the
// socket's real address. It asks the running process, and then systemd. If neither knows it, the address
// is unchanged.
func Resolve(ctx context.Context, c *config.Configuration) *config.Configuration {
	if !slices.ContainsFunc(c.Listeners, IsNamed) {
		return c
	}
	resolved := *c
	running := runningListeners(ctx, c.Admin.ControlSocket)
	resolved.Listeners = slices.Clone(c.Listeners)
	for i := range resolved.Listeners {
		l := &resolved.Listeners[i]
		if !IsNamed(*l) {
			continue
		}
		if at := slices.IndexFunc(running, func(s admin.ListenerStatus) bool { return s.Name == l.Name }); at >= 0 {
			l.Address = listenerAddress(running[at].Address)
		} else if all := unclaimedStreams(ctx, c, strings.TrimPrefix(l.Address, "systemd:")); len(all) > 0 {
			l.Address = listenerAddress(all[0])
		}
	}
	return &resolved
}

// IsNamed reports whether a listener's address is systemd:NAME.
func IsNamed(l config.Listener) bool { return strings.HasPrefix(l.Address, "systemd:") }

// Holds reports whether one of kuberelay's socket units listens on a TCP address.
func Holds(ctx context.Context, address string) bool {
	return slices.ContainsFunc(streams(ctx, "--state=active", "kuberelay*.socket"), func(stream string) bool {
		bound, err := net.ResolveTCPAddr("tcp", stream)
		return err == nil && listen.Is(ctx, address, bound)
	})
}

func runningListeners(ctx context.Context, controlSocket string) []admin.ListenerStatus {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	client := admin.NewClient(controlSocket)
	defer client.Close()
	s, _ := client.Status(ctx) // kuberelay may not be running
	return s.Listeners
}

// unclaimedStreams returns the addresses of a unit's sockets, except those that a listener has as its address.
func unclaimedStreams(ctx context.Context, c *config.Configuration, unit string) []string {
	return slices.DeleteFunc(streams(ctx, "--", unit), func(stream string) bool {
		return slices.ContainsFunc(c.Listeners, func(l config.Listener) bool { return l.Address == listenerAddress(stream) })
	})
}

// streams returns the ListenStream= addresses of units, which are passed as arguments to systemctl show.
func streams(ctx context.Context, units ...string) (addresses []string) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	args := append([]string{"show", "--property=Listen", "--value"}, units...)
	out, _ := exec.CommandContext(ctx, "systemctl", args...).Output() // there may be no systemd
	for line := range strings.Lines(string(out)) {
		if address, is := strings.CutSuffix(strings.TrimSpace(line), " (Stream)"); is {
			addresses = append(addresses, address)
		}
	}
	return addresses
}

// listenerAddress converts a socket's address to the configuration's syntax.
func listenerAddress(bound string) string {
	if strings.HasPrefix(bound, "/") || strings.HasPrefix(bound, "@") {
		return listen.Unix(bound)
	}
	if host, port, _ := net.SplitHostPort(bound); net.ParseIP(host).IsUnspecified() {
		return ":" + port
	}
	return bound
}
