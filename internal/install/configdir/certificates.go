package configdir

import (
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// Certificate names the files of a certificate that differs on each host.
type Certificate struct {
	CertFile, KeyFile string
	Relay             bool
	Names             []string // the names that it has on every host; "" is skipped
}

// Issue issues the certificate for host h. h is nil on a single machine.
func (c Certificate) Issue(a *authority.Authority, h *config.Host) (authority.Pair, error) {
	if c.Relay {
		return a.Relay(h.Node(), authority.HostLifetime)
	}
	names := append([]string{"localhost", "127.0.0.1"}, c.Names...)
	if h != nil {
		names = append([]string{h.Name, h.Address}, names...)
	}
	return a.Listener(slices.DeleteFunc(names, func(name string) bool { return name == "" }), authority.HostLifetime)
}

// HostCertificates returns the files of a host's own certificates, each once.
func HostCertificates(cfg *config.Configuration) (all []Certificate) {
	add := func(c Certificate) {
		if !slices.ContainsFunc(all, func(other Certificate) bool { return other.CertFile == c.CertFile }) {
			all = append(all, c)
		}
	}
	for i := range cfg.Listeners {
		if t := cfg.Listeners[i].TLS; t != nil {
			add(Certificate{CertFile: t.CertFile, KeyFile: t.KeyFile, Names: sharedNames(cfg, t.CertFile)})
		}
	}
	if relay := cfg.Gossip.Relay; relay.Enabled() {
		add(Certificate{CertFile: relay.CertFile, KeyFile: relay.KeyFile, Relay: true})
	}
	return all
}

// sharedNames returns the names under which the listeners that use certFile are reached on every host. It
// omits this host's own name and address, to which {host} and {address} expand.
func sharedNames(cfg *config.Configuration, certFile string) (names []string) {
	own := func(name string) bool { return cfg.Host != nil && (name == cfg.Host.Name || name == cfg.Host.Address) }
	for i := range cfg.Listeners {
		if l := &cfg.Listeners[i]; l.TLS != nil && l.TLS.CertFile == certFile {
			names = slices.Concat(names, []string{hosts.SharedHost(l.SharedName)}, slices.DeleteFunc(slices.Clone(l.Hosts), own))
		}
	}
	return names
}
