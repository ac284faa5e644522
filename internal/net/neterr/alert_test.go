package neterr

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
	"net/http/httptest"
	"testing"
)

// The alerts come from real handshakes, because only their text tells them apart.
func TestIsClientCertificateAlert(t *testing.T) {
	for _, c := range []struct {
		name   string
		server *tls.Config
		want   bool
	}{
		{"a certificate is required", &tls.Config{ClientAuth: tls.RequireAnyClientCert}, true},
		{"the version is not supported", &tls.Config{MaxVersion: tls.VersionTLS12}, false},
	} {
		t.Run(c.name, func(t *testing.T) {
			server := httptest.NewTestServer(t, nil)
			server.TLS = c.server
			server.StartTLS()
			roots := x509.NewCertPool()
			roots.AddCert(server.Certificate())
			conn, err := tls.Dial("tcp", server.Listener.Addr().String(), &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS13})
			if err == nil {
				defer conn.Close()
				_, err = conn.Read(make([]byte, 1))
			}
			if op, ok := errors.AsType[*net.OpError](err); !ok || op.Op != "remote error" {
				t.Fatalf("the server sent no alert: %v", err)
			}
			if got := IsClientCertificateAlert(err); got != c.want {
				t.Errorf("%v: got %v, want %v", err, got, c.want)
			}
		})
	}
	if IsClientCertificateAlert(io.EOF) {
		t.Error("the end of a connection counts as an alert")
	}
}
