package fakeapi

import (
	"crypto/x509"
	"net/url"
	"os"
	"path/filepath"
	"testing"
)

// RelayFiles writes the certificate of a host's relay, its key and the authority's certificate,
// and returns their paths. An edit may spoil the certificate.
func (ca *CA) RelayFiles(t testing.TB, node string, edit ...func(*x509.Certificate)) (certFile, keyFile, caFile string) {
	t.Helper()
	template, err := newTemplate(node)
	if err != nil {
		t.Fatalf("fakeapi: make a relay's certificate: %v", err)
	}
	template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	template.URIs = []*url.URL{{Scheme: "kuberelay", Opaque: "relay:" + node}}
	for _, e := range edit {
		e(template)
	}
	certPEM, keyPEM, err := ca.sign(template)
	if err != nil {
		t.Fatalf("fakeapi: make a relay's certificate: %v", err)
	}
	dir := t.TempDir()
	write := func(name string, content []byte) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, content, 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	return write("relay.crt", certPEM), write("relay.key", keyPEM), write("relay-ca.crt", ca.PEM)
}
