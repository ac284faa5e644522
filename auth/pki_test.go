package auth

import (
	"crypto/tls"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// issuePEM returns a certificate for the client cn and the server 127.0.0.1, and its key.
func issuePEM(ca *pki.Pair, cn string, notAfter time.Time) (certPEM, keyPEM []byte) {
	c := ca.Issue(cn, pki.Hosts("127.0.0.1"), pki.From(notAfter.Add(-48*time.Hour)), pki.Until(notAfter))
	return c.PEM, c.KeyPEM
}

// serverTLS returns a TLS configuration that asks for client certificates.
func serverTLS(ca *pki.Pair) *tls.Config {
	pair := ca.Issue("server", pki.Server("127.0.0.1")).TLS()
	return &tls.Config{Certificates: []tls.Certificate{pair}, ClientCAs: ca.Pool(), ClientAuth: tls.VerifyClientCertIfGiven}
}
