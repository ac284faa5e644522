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
)

// DefaultLabel is the label of a mesh unless another is configured.
const DefaultLabel = "kuberelay"

// Bounds on what a configuration may hold.
const (
	maxPeers = 64 // entries; each may stand for several addresses
	maxCIDRs = 256
)

// Config is the gossip section; empty disables gossip.
type Config struct {
	// BindAddress is host:port or host, for peers' packets (UDP) and connections (TCP).
	// Default port 7946. Default host that of AdvertiseAddress; an empty host with a port,
	// 0.0.0.0 or [::] is every address. With both addresses empty it is the host's private
	// address, if it has exactly one, or else a pod's address.
	BindAddress string `yaml:"bindAddress"`

	// AdvertiseAddress is host:port or host, where peers reach this node: an address, or a
	// name with exactly one. Default BindAddress. It is required if that is every address,
	// unless the host has exactly one private address.
	AdvertiseAddress string `yaml:"advertiseAddress"`

	// NodeName is this node's name among its peers: at most 128 letters, digits, dots, dashes
	// and underscores. It must be unique, and survive restarts. Default the host's name.
	NodeName string `yaml:"nodeName"`

	// Peers are where others are found: host:port or host, where a host name stands for all
	// its addresses; an SRV record, beginning with an underscore (_gossip._tcp.example.org);
	// or exec:COMMAND ARG…, a program, run without a shell, that prints addresses. One live
	// peer is enough; the node itself may be listed. Lookups repeat every ten seconds while a
	// peer is missing, otherwise every five minutes. Without peers, this node waits for
	// others.
	Peers []string `yaml:"peers"`

	// PeerNames maps entries of Peers to their node names, as far as they are known. Such an
	// address no longer counts as a missing peer once its node has moved or was removed.
	PeerNames map[string]string `yaml:"-"`

	// SecretKeyFiles are at least one file, each with a 32-byte key, raw or in base64 (kuberelay
	// gossip-key). The first key encrypts; all decrypt. Passphrases (32 printable characters) and
	// files that group or others can read are refused. To change the key, overwrite the file and
	// reload, on one node after the other. With a node of v0.2.0 or older, follow the steps in
	// docs/upgrading.md.
	SecretKeyFiles []string `yaml:"secretKeyFiles"`

	// AllowedCIDRs are the networks (10.1.0.0/24, fd00::/8) from which packets
	// and connections are accepted, and in which peers may be. Default all.
	AllowedCIDRs []string `yaml:"allowedCIDRs"`

	// Label separates meshes that can reach each other: at most 32 characters, sent in the
	// clear with every packet. Default kuberelay.
	Label string `yaml:"label"`

	// Relay lets a host that is cut off from a cluster reach it through a peer, and lets
	// peers do so through this host.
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
	if len(c.Peers) > maxPeers {
		problems = append(problems, fmt.Errorf("peers: %d: want at most %d; a host name or exec: can stand for many", len(c.Peers), maxPeers))
	}
	for i, peer := range c.Peers {
		_, err := join.ParseSeed(peer)
		problems = append(problems, field(fmt.Sprintf("peers[%d]", i), err))
	}
	if len(c.AllowedCIDRs) > maxCIDRs {
		problems = append(problems, fmt.Errorf("allowedCIDRs: %d: want at most %d", len(c.AllowedCIDRs), maxCIDRs))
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
		return "", fmt.Errorf("nodeName: the host name is not a valid node name (%w): specify one", err)
	}
	return name, nil
}

func field(name string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s: %w", name, err)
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
