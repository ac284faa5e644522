package setup

import (
	"crypto/x509"
	"net"
	"net/url"
	"slices"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

// withPresentNames returns a copy of a certificate with the names that this host has now, as a model
// for the new one. A listener's certificate also keeps its earlier names, which kubeconfigs have.
func (r *renewal) withPresentNames(c certificate, old *x509.Certificate) *x509.Certificate {
	next, h := *old, r.cfg.Host
	if c.relay {
		if node := r.cfg.Gossip.NodeName; node != "" {
			next.URIs = []*url.URL{authority.RelayURI(node)}
		}
		return &next
	}
	var names []string
	if h != nil {
		names = []string{h.Name, h.Address}
	}
	for i := range r.cfg.Listeners {
		if l := &r.cfg.Listeners[i]; l.TLS != nil && l.TLS.CertFile == c.certFile {
			names = append(names, l.Hosts...)
			if advertised, err := url.Parse(l.AdvertiseURL); err == nil {
				names = append(names, advertised.Hostname())
			}
		}
	}
	for _, name := range names {
		switch ip := net.ParseIP(name); {
		case name == "", next.VerifyHostname(name) == nil:
		case ip != nil:
			next.IPAddresses = append(slices.Clip(next.IPAddresses), ip)
		default:
			next.DNSNames = append(slices.Clip(next.DNSNames), name)
		}
	}
	return &next
}

// warnOfLackingNames says which of this host's names a bundle's certificate is not valid for.
func (r *renewal) warnOfLackingNames(c certificate, bundled *x509.Certificate) {
	for _, name := range r.withPresentNames(c, bundled).DNSNames[len(bundled.DNSNames):] {
		r.warn("%s is not valid for the name %s, which its listener has: for that name, use a certificate of your own (docs/hosts.md)", c.certFile, name)
	}
}
