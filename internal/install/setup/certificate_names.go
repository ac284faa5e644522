package setup

import (
	"crypto/x509"
	"net"
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
	"github.com/kuberelay/kuberelay/internal/install/configdir"
)

// withCurrentNames returns a copy of old with this host's current names, as a template for the new
// certificate. A listener's certificate also keeps its earlier names, because kubeconfigs use them.
func (r *renewal) withCurrentNames(c configdir.Certificate, old *x509.Certificate) *x509.Certificate {
	next := *old
	h := r.cfg.Host
	if c.Relay {
		if node := r.cfg.Gossip.NodeName; node != "" {
			next.URIs = []*url.URL{authority.RelayURI(node)}
		}
		return &next
	}
	names := slices.Clone(c.Names)
	if h != nil {
		names = append(names, h.Name, h.Address)
	}
	for i := range r.cfg.Listeners {
		if l := &r.cfg.Listeners[i]; l.TLS != nil && l.TLS.CertFile == c.CertFile {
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
func (r *renewal) warnOfMissingNames(c configdir.Certificate, bundled *x509.Certificate) {
	for _, name := range r.withCurrentNames(c, bundled).DNSNames[len(bundled.DNSNames):] {
		r.warn("%s is not valid for the name %s, which its listener has: add the name to the configuration on the host with the CA key, and write a new bundle",
			c.CertFile, name)
	}
}
