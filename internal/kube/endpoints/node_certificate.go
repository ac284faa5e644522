package endpoints

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/netip"
	"slices"
)

// serviceName is in the certificate of every API server, because pods connect by that name.
const serviceName = "kubernetes.default.svc"

// IsListed reports whether the server is itself one of the discovered addresses, and so is neither
// a load balancer nor a proxy.
func (s Server) IsListed(ctx context.Context, addresses []string) bool {
	var ips []netip.Addr
	if ip, err := netip.ParseAddr(s.URL.Hostname()); err == nil {
		ips = append(ips, ip)
	} else if s.Lookup != nil {
		ctx, cancel := context.WithTimeout(ctx, checkTimeout)
		defer cancel()
		ips, _ = s.Lookup(ctx, "ip", s.URL.Hostname()) // a name that does not resolve is not listed
	}
	v4, v6 := Families(ips, s.port())
	return slices.ContainsFunc(slices.Concat(v4, v6), func(a string) bool { return slices.Contains(addresses, a) })
}

// AcceptNodeCertificate changes the TLS configuration for a discovered address (IP:port). Besides a
// certificate for c.ServerName, it then accepts one for both that IP and kubernetes.default.svc, as
// each node of MicroK8s or RKE2 has. The IP alone would also admit a kubelet's certificate.
//
// It changes nothing unless c has its own CA. After each verification, verified is told whether the
// certificate lacks c.ServerName.
func AcceptNodeCertificate(c *tls.Config, address string, verified func(perNode bool)) {
	ip, _, err := net.SplitHostPort(address)
	if err != nil || c.RootCAs == nil || c.InsecureSkipVerify {
		return
	}
	roots := c.RootCAs
	serverName := c.ServerName
	c.InsecureSkipVerify = true // crypto/tls can verify only the SNI name; VerifyConnection replaces that
	c.VerifyConnection = func(state tls.ConnectionState) error {
		chain := state.PeerCertificates // never empty at a client
		options := x509.VerifyOptions{DNSName: serverName, Roots: roots, Intermediates: x509.NewCertPool()}
		for _, intermediate := range chain[1:] {
			options.Intermediates.AddCert(intermediate)
		}
		has := func(name string) bool { return chain[0].VerifyHostname(name) == nil }
		perNode := !has(serverName) && has(ip) && has(serviceName)
		if perNode {
			options.DNSName = serviceName
		}
		if _, err := chain[0].Verify(options); err != nil {
			return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
		}
		verified(perNode)
		return nil
	}
}
