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
	return checkNotTaken(address, c.boundAddresses())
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
	all := c.boundAddresses()
	for i, field := range all {
		if !p.has(field.name) {
			p.add(field.name, checkNotTaken(field.address, all[:i]))
		}
	}
}

func checkNotTaken(address string, others []addressField) error {
	for _, other := range others {
		if addressesCollide(address, other.address) {
			return fmt.Errorf("%q is already taken by %s, which is %q: choose another port",
				address, other.name, other.address)
		}
	}
	return nil
}

// addressesCollide reports whether two TCP addresses cannot both be bound.
func addressesCollide(a, b string) bool {
	hostA, portA := canonicalAddress(a)
	hostB, portB := canonicalAddress(b)
	return portA != "" && portA == portB && (hostA == hostB || hostA == "" || hostB == "")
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
