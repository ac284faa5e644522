package gossip

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

// RelayConfig is the relay section; empty disables the relay.
type RelayConfig struct {
	// BindAddress is IP:port or systemd:NAME, for peers' connections (TCP). Peers are told this
	// address; for 0.0.0.0, [::] or an empty host, the host of gossip.advertiseAddress with
	// this port. A change needs a restart.
	BindAddress string `yaml:"bindAddress"`

	// CertFile is this host's certificate (PEM), with any intermediates. It must be for server
	// and client use, and have the URI kuberelay:relay:NODENAME among its alternative names.
	CertFile string `yaml:"certFile"`

	// KeyFile is the certificate's private key (PEM).
	KeyFile string `yaml:"keyFile"`

	// CAFile has the authorities (PEM) of all hosts' relay certificates. A reload reads the
	// three files again.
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
		return fmt.Errorf("relay.%s: is missing: want %s", name, want)
	}
	return errors.Join(
		field("relay.bindAddress", c.validateRelayAddress()),
		required("certFile", c.Relay.CertFile, "this host's relay certificate"),
		required("keyFile", c.Relay.KeyFile, "the key of this host's relay certificate"),
		required("caFile", c.Relay.CAFile, "the authority of all hosts' relay certificates: the gossip key does not identify a peer"),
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
		host, port, err = "", transport.DefaultPort, nil
	}
	// A host name may resolve to the relay's address, so it counts as overlapping.
	own, notIP := netip.ParseAddr(host)
	overlaps := notIP != nil || own.IsUnspecified() || relay.Addr().IsUnspecified() || own == relay.Addr()
	if err == nil && port != 0 && int(port) == int(relay.Port()) && overlaps {
		return fmt.Errorf("%q: gossip itself uses port %d: choose another, such as %d", c.Relay.BindAddress, port, port+1)
	}
	return nil
}
