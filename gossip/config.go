package gossip

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// DefaultLabel is the label of a mesh unless another is configured.
const DefaultLabel = "kuberelay"

// MaxPeers is the most entries in [Config.Peers]. Each may stand for several addresses.
const MaxPeers = 64

// maxCIDRs is the most entries in [Config.AllowedCIDRs].
const maxCIDRs = 256

// Config configures gossip between kuberelay hosts. Leave it empty to disable gossip.
type Config struct {
	// BindAddress is the host or host:port on which to listen for peers, over UDP and TCP. The port
	// defaults to 7946, and the host to the one in AdvertiseAddress. To listen on all interfaces,
	// use 0.0.0.0, [::] or :PORT. If both fields are empty, kuberelay uses the machine's private
	// address if there is exactly one, and otherwise the pod's address.
	BindAddress string `yaml:"bindAddress"`

	// AdvertiseAddress is the host or host:port at which peers reach this host. A DNS name must
	// resolve to exactly one address. Required if BindAddress is all interfaces, unless the machine
	// has exactly one private address. Default: the same as BindAddress.
	AdvertiseAddress string `yaml:"advertiseAddress"`

	// NodeName is this host's name among its peers: at most 128 letters, digits, dots, dashes and
	// underscores. It must be unique and stay the same across restarts. Default: the machine's host
	// name.
	NodeName string `yaml:"nodeName"`

	// Peers lists the hosts to join. An entry is a host or host:port (all addresses of a DNS name
	// are used), an SRV record that begins with an underscore (_gossip._tcp.example.org), or
	// exec:COMMAND ARG…, a program that prints addresses and is run without a shell. One live peer
	// is enough, and the list can include this host. Lookups repeat every ten seconds while a peer
	// is missing, and otherwise every five minutes. With no entries, this host waits for others to
	// join it.
	Peers []string `yaml:"peers"`

	// PeerNames maps entries of Peers to their node names, as far as they are known. Such an
	// address no longer counts as a missing peer once its node has moved or was removed.
	PeerNames map[string]string `yaml:"-"`

	// SecretKeyFiles lists one or more files that each contain a 32-byte key, raw or base64-encoded
	// (see kuberelay gossip-key). The first key encrypts, and all keys decrypt. Passphrases (32
	// printable characters) are rejected, as are files that group or others can read. To rotate the
	// key, overwrite the file and reload, one host at a time.
	SecretKeyFiles []string `yaml:"secretKeyFiles"`

	// AllowedCIDRs restricts gossip traffic and peer addresses to these networks (10.1.0.0/24,
	// fd00::/8). Default all.
	AllowedCIDRs []string `yaml:"allowedCIDRs"`

	// Label keeps installations on the same network separate. It has at most 32 characters, and is
	// sent unencrypted in every packet. Default kuberelay.
	Label string `yaml:"label"`

	// Relay lets this host reach a cluster through a peer when its own route fails, and lets peers
	// do the same through this host.
	Relay RelayConfig `yaml:"relay"`
}

// Enabled reports whether the gossip section is not empty.
func (c Config) Enabled() bool {
	return c.BindAddress != "" || c.AdvertiseAddress != "" || c.NodeName != "" || c.Label != "" ||
		len(c.Peers) > 0 || len(c.SecretKeyFiles) > 0 || len(c.AllowedCIDRs) > 0 || c.Relay.Enabled()
}

// Validate returns one error for each invalid field, joined. It reads no file,
// resolves no name and looks at no interface; [Config.Check] does. An empty Config is
// valid.
func (c Config) Validate() error {
	if !c.Enabled() {
		return nil
	}
	problems := []error{
		field("bindAddress", validateAddress(c.BindAddress, true)),
		field("advertiseAddress", validateAddress(c.AdvertiseAddress, false)),
		field("secretKeyFiles", validateKeyFiles(c.SecretKeyFiles)),
		field("label", validateLabel(c.Label)),
		c.validateRelay(),
	}
	if c.NodeName != "" {
		problems = append(problems, field("nodeName", wire.CheckName(c.NodeName)))
	}
	if len(c.Peers) > MaxPeers {
		problems = append(problems,
			message.FieldErrorf("peers", "%d: want at most %d; a host name or exec: can stand for many", len(c.Peers), MaxPeers))
	}
	for i, peer := range c.Peers {
		_, err := join.ParseSeed(peer)
		problems = append(problems, field(fmt.Sprintf("peers[%d]", i), err))
	}
	if len(c.AllowedCIDRs) > maxCIDRs {
		problems = append(problems, message.FieldErrorf("allowedCIDRs", "%d: want at most %d", len(c.AllowedCIDRs), maxCIDRs))
	}
	for i, cidr := range c.AllowedCIDRs {
		_, err := transport.ParseCIDR(cidr)
		problems = append(problems, field(fmt.Sprintf("allowedCIDRs[%d]", i), err))
	}
	return errors.Join(problems...)
}

func (c Config) label() string {
	if c.Label == "" {
		return DefaultLabel
	}
	return c.Label
}

func (c Config) nodeName() (string, error) {
	if c.NodeName != "" {
		return c.NodeName, nil
	}
	name, err := os.Hostname()
	if err == nil {
		err = wire.CheckName(name)
	}
	if err != nil {
		return "", message.FieldErrorf("nodeName", "the host name is not a valid node name (%w): specify one", err)
	}
	return name, nil
}

func field(name string, err error) error {
	if err == nil {
		return nil
	}
	return &message.FieldError{Field: name, Err: err}
}

func validateLabel(label string) error {
	if len(label) > wire.MaxLabel {
		return fmt.Errorf("%q: want at most %d characters", label, wire.MaxLabel)
	}
	for _, c := range label {
		if c <= ' ' || c > '~' {
			return fmt.Errorf("%q: want visible ASCII characters", label)
		}
	}
	return nil
}

func validateKeyFiles(files []string) error {
	switch {
	case len(files) == 0:
		return errors.New("is missing: want a file with the output of kuberelay gossip-key, the same on every node")
	case len(files) > wire.MaxKeys:
		return fmt.Errorf("%d: want at most %d", len(files), wire.MaxKeys)
	}
	seen := map[string]bool{}
	for _, file := range files {
		if file == "" {
			return errors.New(`"": want the path of a file`)
		}
		if seen[file] {
			return fmt.Errorf("%s: is listed twice", file)
		}
		seen[file] = true
	}
	return nil
}

// validateAddress checks the form of host:port or host. An unspecified host and port 0 are valid
// only if listen is true.
func validateAddress(address string, listen bool) error {
	if address == "" {
		return nil
	}
	host, port, err := transport.SplitHostPort(address)
	if err != nil {
		return err
	}
	if !listen && (port == 0 || transport.Unspecified(host)) {
		return fmt.Errorf("%q: want the one address at which peers reach this node", address)
	}
	return nil
}

func (c Config) prefixes() []netip.Prefix {
	prefixes := make([]netip.Prefix, 0, len(c.AllowedCIDRs))
	for _, text := range c.AllowedCIDRs {
		if p, err := transport.ParseCIDR(text); err == nil {
			prefixes = append(prefixes, p)
		}
	}
	return prefixes
}

func (c Config) seeds() []join.Seed {
	seeds := make([]join.Seed, 0, len(c.Peers))
	for _, text := range c.Peers {
		if s, err := join.ParseSeed(text); err == nil {
			seeds = append(seeds, s)
		}
	}
	return seeds
}

// Check does what [Config.Validate] does, and also reads the key files and looks up
// the addresses of this host. An empty Config passes.
func (c Config) Check(ctx context.Context) error {
	return c.check(ctx, net.DefaultResolver, nil)
}

func (c Config) check(ctx context.Context, resolver transport.Resolver, host func() ([]transport.Candidate, error)) error {
	if err := c.Validate(); err != nil || !c.Enabled() {
		return err
	}
	_, nameErr := c.nodeName()
	_, keysErr := loadKeys(c.SecretKeyFiles)
	a, err := transport.Resolve(ctx, c.BindAddress, c.AdvertiseAddress, resolver, host)
	if err == nil {
		err = transport.NewAllowList(c.prefixes()).Check(a.Advertise)
	}
	return errors.Join(nameErr, keysErr, err)
}
