package fakeapi

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// CA is the certificate authority of a fake cluster.
type CA struct{ *pki.Pair }

// NewCA makes a certificate authority. The servers of one cluster share one:
// see Options.CA.
func NewCA(testing.TB) *CA { return &CA{pki.NewAuthority("fakeapi-ca")} }

// ClientCertificate makes a client certificate for a user and its groups.
func (ca *CA) ClientCertificate(_ testing.TB, user string, groups ...string) (certPEM, keyPEM []byte) {
	c := ca.Issue(user, pki.Client(groups...))
	return c.PEM, c.KeyPEM
}

// ClientCertificateUntil is ClientCertificate with another expiry, in whole seconds.
func (ca *CA) ClientCertificateUntil(_ testing.TB, until time.Time, user string) (certPEM, keyPEM []byte) {
	c := ca.Issue(user, pki.Client(), pki.Until(until))
	return c.PEM, c.KeyPEM
}

// RevocationList makes a revocation list, in PEM, that names certificates. There has to be a
// newer one at the time next.
func (ca *CA) RevocationList(_ testing.TB, next time.Time, revoked ...*x509.Certificate) []byte {
	return ca.Pair.RevocationList(next.Add(-24*time.Hour), next, revoked...)
}

// ServerCertificate makes a server's certificate for localhost.
func (ca *CA) ServerCertificate(testing.TB) (certPEM, keyPEM []byte) {
	c := ca.Issue("localhost", pki.Server("localhost", "127.0.0.1", "::1"))
	return c.PEM, c.KeyPEM
}

// RelayFiles writes the certificate of a host's relay, its key and the authority's certificate,
// and returns their paths. An edit may spoil the certificate.
func (ca *CA) RelayFiles(t testing.TB, node string, edit ...pki.Option) (certFile, keyFile, caFile string) {
	t.Helper()
	dir := t.TempDir()
	caFile = filepath.Join(dir, "relay-ca.crt")
	certFile, keyFile, err := ca.Issue(node, append([]pki.Option{pki.Relay(node)}, edit...)...).Write(dir, "relay")
	if err := errors.Join(err, os.WriteFile(caFile, ca.PEM, 0o600)); err != nil {
		t.Fatal(err)
	}
	return certFile, keyFile, caFile
}

// Certificate is what is right or wrong with a server's certificate.
type Certificate uint8

// The certificates a server can present.
const (
	GoodCertificate Certificate = iota
	OtherCA                     // signed by an unknown authority
	WrongName                   // for another host
	Expired                     // since yesterday
	NodeNames                   // only for 127.0.0.1 and kubernetes.default.svc, like that of a MicroK8s node
	OnlyIP                      // only for 127.0.0.1, like a kubelet's
	OnlyServiceName             // only for kubernetes.default.svc
)

// serverTLS returns a TLS configuration that presents the certificate. Each has
// its own session tickets, so that no session outlives a change.
func (ca *CA) serverTLS(kind Certificate, http1Only bool) *tls.Config {
	signer := ca.Pair
	options := []pki.Option{pki.Server("localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc", "127.0.0.1", "::1", "10.96.0.1")}
	switch kind {
	case OtherCA:
		signer = pki.NewAuthority("fakeapi-ca")
	case WrongName:
		options = []pki.Option{pki.Server("other.example.org")}
	case NodeNames:
		options = []pki.Option{pki.Server("127.0.0.1", "kubernetes.default.svc")}
	case OnlyIP:
		options = []pki.Option{pki.Server("127.0.0.1")}
	case OnlyServiceName:
		options = []pki.Option{pki.Server("kubernetes.default.svc")}
	case Expired:
		options = append(options, pki.Until(time.Now().Add(-24*time.Hour)))
	}
	cfg := &tls.Config{
		Certificates: []tls.Certificate{signer.Issue("kube-apiserver", options...).TLS()},
		ClientCAs:    ca.Pool(),
		ClientAuth:   tls.VerifyClientCertIfGiven,
		MinVersion:   tls.VersionTLS12,
		NextProtos:   []string{"h2", "http/1.1"},
	}
	if http1Only {
		cfg.NextProtos = []string{"http/1.1"}
	}
	return cfg
}
