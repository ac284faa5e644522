package setup

import (
	"crypto/x509"
	"net"
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// certificate names the files of a certificate that differs on each host.
type certificate struct {
	certFile, keyFile string
	relay             bool
	names             []string // the names that it has on every host; "" is skipped
}

// issue issues the certificate for host h. h is nil on a single machine.
func (c certificate) issue(a *authority.Authority, h *config.Host) (authority.Pair, error) {
	if c.relay {
		return a.Relay(h.Node(), Lifetime)
	}
	names := append([]string{"localhost", "127.0.0.1"}, c.names...)
	if h != nil {
		names = append([]string{h.Name, h.Address}, names...)
	}
	return a.Listener(slices.DeleteFunc(names, func(name string) bool { return name == "" }), Lifetime)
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

// withCurrentNames returns a copy of old with this host's current names, as a template for the new
// certificate. A listener's certificate also keeps its earlier names, because kubeconfigs use them.
func (r *renewal) withCurrentNames(c certificate, old *x509.Certificate) *x509.Certificate {
	next := *old
	h := r.cfg.Host
	if c.relay {
		if node := r.cfg.Gossip.NodeName; node != "" {
			next.URIs = []*url.URL{authority.RelayURI(node)}
		}
		return &next
	}
	names := slices.Clone(c.names)
	if h != nil {
		names = append(names, h.Name, h.Address)
	}
	for i := range r.cfg.Listeners {
		if l := &r.cfg.Listeners[i]; l.TLS != nil && l.TLS.CertFile == c.certFile {
			if advertised, err := url.Parse(l.AdvertiseURL); err == nil {
				names = append(names, advertised.Hostname())
			}
		}
	}
	for _, name := range names {
		if name == "" || next.VerifyHostname(name) == nil {
			continue
		}
		if ip := net.ParseIP(name); ip != nil {
			next.IPAddresses = append(slices.Clip(next.IPAddresses), ip)
		} else {
			next.DNSNames = append(slices.Clip(next.DNSNames), name)
		}
	}
	return &next
}

// warnOfMissingNames says which of this host's names a bundle's certificate is not valid for.
func (r *renewal) warnOfMissingNames(c certificate, bundled *x509.Certificate) {
	for _, name := range r.withCurrentNames(c, bundled).DNSNames[len(bundled.DNSNames):] {
		r.warn("%s is not valid for the name %s, which its listener has: add the name to the configuration on the host with the CA key, and write a new bundle",
			c.certFile, name)
	}
}
