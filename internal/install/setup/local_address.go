package setup

import (
	"net"
	"net/url"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// isThisMachine reports whether a configuration shows that a name or IP address is this machine's alone.
func isThisMachine(cfg *config.Configuration, host string) bool {
	if isLoopback(host) {
		return true
	}
	var names []string
	if cfg.Host != nil {
		names = append(names, cfg.Host.Name, cfg.Host.Address)
	}
	for i := range cfg.Listeners {
		bound, _ := splitAddress(cfg.Listeners[i].Address)
		names = append(names, bound)
	}
	return host != "" && slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(name, host) })
}

// listenerAt returns the listener that accepts connections to a URL of this machine; nil if there is none.
func listenerAt(cfg *config.Configuration, server *url.URL) *config.Listener {
	host := server.Hostname()
	if cfg.Host != nil && strings.EqualFold(host, cfg.Host.Name) {
		host = cfg.Host.Address
	}
	_, port := splitAddress(upstream.HostPort(server))
	for i := range cfg.Listeners {
		l := &cfg.Listeners[i]
		if _, isTCP := portOf(l.Address); !isTCP {
			continue
		}
		if bound, boundPort := splitAddress(l.Address); boundPort == port && accepts(bound, host) {
			return l
		}
	}
	return nil
}

// accepts reports whether a socket that is bound to one host accepts connections to another.
func accepts(bound, host string) bool {
	if bound == "" || net.ParseIP(bound).IsUnspecified() {
		return true
	}
	loopback := []string{"localhost", "127.0.0.1"}
	if slices.Contains(loopback, bound) && slices.Contains(loopback, host) {
		return true
	}
	return strings.EqualFold(bound, host)
}

// isAdvertised reports whether a URL has the address of a listener's advertiseURL.
func isAdvertised(cfg *config.Configuration, server *url.URL) bool {
	return slices.ContainsFunc(cfg.Listeners, func(l config.Listener) bool {
		advertised, err := hosts.ParseURL(l.AdvertiseURL)
		return err == nil && upstream.HostPort(advertised) == upstream.HostPort(server)
	})
}
