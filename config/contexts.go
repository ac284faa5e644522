package config

import (
	"net"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// ListenerFor returns the listener at which the clients of the shared listener l should reach a
// cluster. Some programs drop the path of a server's URL, and their requests then go to the listener's
// own cluster. So it prefers, among the listeners that can stand in for l, one whose own cluster this
// is, and then one without a cluster. Otherwise it returns l.
//
// Unless the result's Cluster is the cluster, the server's URL needs the path /clusters/NAME.
func (c *Configuration) ListenerFor(l *Listener, cluster string) *Listener {
	for _, own := range []string{cluster, ""} {
		if l.Cluster == own {
			return l
		}
		for i := range c.Listeners {
			if other := &c.Listeners[i]; other.Cluster == own && other.standsInFor(l) {
				return other
			}
		}
	}
	return l
}

// standsInFor reports whether the clients of another listener can reach l, too, and are identified
// there by the same credential.
func (l *Listener) standsInFor(other *Listener) bool {
	switch {
	case l.Mode != Shared, (l.TLS == nil) != (other.TLS == nil), other.GraphicalClients && !l.GraphicalClients,
		slices.ContainsFunc(other.Identify, func(m identify.Method) bool { return !l.accepts(m) }),
		other.accepts(identify.Certificate) && l.TLS.ClientCAFile != other.TLS.ClientCAFile:
		return false
	case l.SharedName != "" || other.SharedName != "":
		return strings.EqualFold(l.SharedName, other.SharedName) // never with a port, which only one listener has
	case l.AdvertiseURL != "" || other.AdvertiseURL != "":
		own, err := hosts.ParseURL(l.AdvertiseURL)
		others, otherErr := hosts.ParseURL(other.AdvertiseURL)
		return err == nil && otherErr == nil && own.Hostname() == others.Hostname()
	case l.reach() > reachNetwork || other.reach() > reachNetwork:
		return false
	}
	host, _, _ := net.SplitHostPort(l.Address)
	otherHost, _, _ := net.SplitHostPort(other.Address)
	return host == otherHost
}
