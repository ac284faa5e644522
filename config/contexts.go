package config

import (
	"net"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// ListenerFor returns the listener through which clients of the shared listener l should reach a
// cluster. Some programs drop the path of a server's URL, so their requests go to the listener's
// default cluster. Among l and the listeners that can replace it, ListenerFor therefore prefers one
// whose default is this cluster, and then one without a default. Otherwise it returns l.
//
// Unless the result's Cluster field equals cluster, the server's URL needs the path /clusters/NAME.
func (c *Configuration) ListenerFor(l *Listener, cluster string) *Listener {
	for _, own := range []string{cluster, ""} {
		if l.Cluster == own {
			return l
		}
		for i := range c.Listeners {
			if other := &c.Listeners[i]; other.Cluster == own && other.canReplace(l) {
				return other
			}
		}
	}
	return l
}

// canReplace reports whether the clients of another listener can reach l, too, and are authenticated
// there by the same credential.
func (l *Listener) canReplace(other *Listener) bool {
	switch {
	case l.Mode != Shared,
		(l.TLS == nil) != (other.TLS == nil),
		other.GraphicalClients && !l.GraphicalClients,
		slices.ContainsFunc(other.Identify, func(m identify.Method) bool { return !l.accepts(m) }),
		other.accepts(identify.Certificate) && l.TLS.ClientCAFile != other.TLS.ClientCAFile:
		return false
	case l.SharedName != "" || other.SharedName != "":
		return strings.EqualFold(l.SharedName, other.SharedName) // names with a port are unique, so they never match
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
