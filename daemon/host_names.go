package daemon

import (
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/config"
)

// hostNames returns the DNS names and IP addresses that a configuration gives this host, without ports.
func hostNames(c *config.Configuration) []string {
	names := []string{c.Admin.Address, c.Gossip.NodeName, c.Gossip.BindAddress, c.Gossip.AdvertiseAddress}
	if c.Host != nil {
		names = append(names, c.Host.Name)
	}
	for i := range c.Listeners {
		l := &c.Listeners[i]
		names = append(append(names, l.Address, l.SharedName), l.Hosts...)
		if u, err := url.Parse(l.AdvertiseURL); err == nil {
			names = append(names, u.Host)
		}
	}
	for i, name := range names {
		names[i] = ""
		if u, err := url.Parse("//" + name); err == nil && u.Path == "" && u.User == nil { // neither unix:… nor systemd:…
			names[i] = u.Hostname()
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "" })
}
