package gossip

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// RelayConfig configures relaying between hosts. Leave it empty to disable the relay.
type RelayConfig struct {
	// BindAddress is the IP:port or systemd:NAME on which to accept TCP connections from peers.
	// This address is advertised to them. For 0.0.0.0, [::] or an empty host, the host in
	// gossip.advertiseAddress is advertised with this port. Changing it requires a restart.
	BindAddress string `yaml:"bindAddress"`

	// CertFile is the path to this host's certificate and any intermediates, in PEM format. The
	// certificate must allow server and client authentication, and have the URI
	// kuberelay:relay:NODENAME as a subject alternative name.
	CertFile string `yaml:"certFile"`

	// KeyFile is the path to the private key in PEM format.
	KeyFile string `yaml:"keyFile"`

	// CAFile is the path to the CA certificates, in PEM format, that verify all hosts' relay
	// certificates. A reload reads all three files again.
	CAFile string `yaml:"caFile"`
}

// Enabled reports whether the relay section is not empty.
func (c RelayConfig) Enabled() bool { return c != RelayConfig{} }

// validateRelay returns the problems of the relay section.
func (c Config) validateRelay() error {
	if !c.Relay.Enabled() {
		return nil
	}
	required := func(name, value, want string) error {
		if value != "" {
			return nil
		}
		return field("relay."+name, fmt.Errorf("is missing: want %s", want))
	}
	return errors.Join(
		field("relay.bindAddress", c.validateRelayAddress()),
		required("certFile", c.Relay.CertFile, "this host's relay certificate"),
		required("keyFile", c.Relay.KeyFile, "the key of this host's relay certificate"),
		required("caFile", c.Relay.CAFile, "the CA of all hosts' relay certificates: the gossip key does not identify a peer"),
	)
}

func (c Config) validateRelayAddress() error {
	text := c.Relay.BindAddress
	if text == "" {
		return errors.New("is missing: want IP:port, such as 10.1.0.1:7947")
	}
	if name, ok := strings.CutPrefix(text, "systemd:"); ok && name != "" {
		return nil
	}
	if text[0] == ':' {
		text = "0.0.0.0" + text
	}
	relay, err := netip.ParseAddrPort(text)
	if err != nil {
		return fmt.Errorf("%q: want IP:port, such as 10.1.0.1:7947", c.Relay.BindAddress)
	}
	host, port, err := transport.SplitHostPort(c.BindAddress)
	if c.BindAddress == "" {
		host = ""
		port = transport.DefaultPort
		err = nil
	}
	// A host name may resolve to the relay's address, so it counts as overlapping.
	own, notIP := netip.ParseAddr(host)
	overlaps := notIP != nil || own.IsUnspecified() || relay.Addr().IsUnspecified() || own == relay.Addr()
	if err == nil && port != 0 && int(port) == int(relay.Port()) && overlaps {
		return fmt.Errorf("%q: gossip itself uses port %d: choose another, such as %d", c.Relay.BindAddress, port, port+1)
	}
	return nil
}
