package httpclient

import (
	"crypto/tls"
	"crypto/x509"
)

// proxyTLS returns the TLS configuration for an https proxy at host. kubeconfig is the configuration for the
// API server, which client-go also uses for the proxy; it may be nil.
func proxyTLS(host string, kubeconfig *tls.Config) *tls.Config {
	c := &tls.Config{MinVersion: tls.VersionTLS12, ServerName: host, NextProtos: []string{"http/1.1"}}
	if kubeconfig == nil {
		return c
	}
	c.InsecureSkipVerify = true // crypto/tls takes only one name and one set of roots; VerifyConnection replaces that
	if !kubeconfig.InsecureSkipVerify {
		c.VerifyConnection = func(state tls.ConnectionState) error {
			return verifyProxy(state.PeerCertificates, host, kubeconfig)
		}
	}
	if kubeconfig.GetClientCertificate != nil {
		c.GetClientCertificate = func(request *tls.CertificateRequestInfo) (*tls.Certificate, error) {
			certificate, err := kubeconfig.GetClientCertificate(request)
			if err == nil && request.SupportsCertificate(certificate) != nil {
				certificate = new(tls.Certificate) // the proxy names other CAs, and may also serve clients without one
			}
			return certificate, err
		}
	}
	return c
}

// verifyProxy accepts a certificate for the proxy's host from the kubeconfig's CA or the system's. Like
// client-go, it also accepts one that is valid for the kubeconfig's tls-server-name.
func verifyProxy(chain []*x509.Certificate, host string, kubeconfig *tls.Config) error {
	intermediates := x509.NewCertPool()
	for _, certificate := range chain[1:] { // the chain is never empty at a client
		intermediates.AddCert(certificate)
	}
	verify := func(name string, roots *x509.CertPool) error {
		_, err := chain[0].Verify(x509.VerifyOptions{DNSName: name, Roots: roots, Intermediates: intermediates})
		return err
	}
	expected := host
	if kubeconfig.ServerName != "" && chain[0].VerifyHostname(kubeconfig.ServerName) == nil {
		expected = kubeconfig.ServerName
	}
	err := verify(expected, kubeconfig.RootCAs)
	if err == nil {
		return nil
	}
	if kubeconfig.RootCAs != nil && verify(host, nil) == nil { // otherwise the system's CAs were just tried
		return nil
	}
	return &tls.CertificateVerificationError{UnverifiedCertificates: chain, Err: err}
}
