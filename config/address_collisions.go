package config

import (
	"fmt"
	"net"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
)

// checkMetricsAddress refuses an address that is malformed, or that another field has.
func (c *Configuration) checkMetricsAddress() error {
	address := c.Admin.MetricsAddress
	if err := (admin.Config{Address: address}).Validate(); err != nil {
		return err
	}
	taken := takenPorts{}
	for _, field := range c.boundAddresses() {
		taken.add(field)
	}
	return taken.check(address)
}

// addressField is a field with an address that kuberelay binds.
type addressField struct{ name, address string }

// boundAddresses returns all such fields, except admin.metricsAddress.
func (c *Configuration) boundAddresses() []addressField {
	all := []addressField{
		{"admin.address", c.Admin.Address}, {"gossip.bindAddress", c.Gossip.BindAddress},
		{"gossip.relay.bindAddress", c.Gossip.Relay.BindAddress},
	}
	for i := range c.Listeners {
		all = append(all, addressField{fmt.Sprintf("listeners[%d].address", i), c.Listeners[i].Address})
	}
	return all
}

// checkCollisions reports each address that an earlier field has taken.
func (c *Configuration) checkCollisions(p *problems) {
	taken := takenPorts{}
	for _, field := range c.boundAddresses() {
		if !p.has(field.name) {
			p.add(field.name, taken.check(field.address))
		}
		taken.add(field)
	}
}

// takenPorts holds the fields with a TCP address, by port.
type takenPorts map[string][]takenHost

type takenHost struct {
	host  string // a result of canonicalAddress
	field addressField
}

func (t takenPorts) add(field addressField) {
	if host, port := canonicalAddress(field.address); port != "" {
		t[port] = append(t[port], takenHost{host, field})
	}
}

// check returns an error if an address cannot be bound beside those that are taken.
func (t takenPorts) check(address string) error {
	host, port := canonicalAddress(address)
	for _, other := range t[port] {
		if host == other.host || host == "" || other.host == "" {
			return fmt.Errorf("%q is already taken by %s, which is %q: choose another port",
				address, other.field.name, other.field.address)
		}
	}
	return nil
}

// canonicalAddress returns no host for a wildcard, and no port for port 0 or anything but a TCP address.
func canonicalAddress(address string) (host, port string) {
	if _, isSocket := unixSocket(address); isSocket || strings.HasPrefix(address, inheritedPrefix) {
		return "", ""
	}
	host, port, _ = net.SplitHostPort(strings.ToLower(address))
	switch ip := net.ParseIP(host); {
	case host == "localhost":
		host = "127.0.0.1"
	case ip.IsUnspecified():
		host = ""
	case ip != nil:
		host = ip.String()
	}
	return host, strings.TrimLeft(port, "0")
}
