package frontend

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
)

// secureFront is a listener with TLS, and the authority of its certificate.
type secureFront struct {
	*front
	roots *x509.CertPool
}

func startSecure(t *testing.T) secureFront {
	t.Helper()
	ca, roots, file := fakeapi.NewCA(t), x509.NewCertPool(), filepath.Join(t.TempDir(), "tls.pem")
	roots.AppendCertsFromPEM(ca.PEM)
	if err := os.WriteFile(file, slices.Concat(ca.ServerCertificate(t)), 0o600); err != nil {
		t.Fatal(err)
	}
	c := config.DefaultListener("secure", "127.0.0.1:0", "test")
	c.Mode, c.TLS = config.Shared, &config.ListenerTLS{CertFile: file, KeyFile: file}
	return secureFront{start(t, c), roots}
}

func (f secureFront) negotiate(protocols ...string) *tls.Conn {
	f.t.Helper()
	conn, err := tls.Dial("tcp", f.Addr().String(), &tls.Config{RootCAs: f.roots, NextProtos: protocols})
	if err != nil {
		f.t.Fatal(err)
	}
	f.t.Cleanup(func() { conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(time.Minute))
	return conn
}

func TestHTTP2IsOfferedAsConfigured(t *testing.T) {
	f := startSecure(t)
	client := h2wire.New(f.negotiate("h2"))
	if got := client.Answer(client.Ask()); !strings.HasPrefix(got.Body, "loopback true") {
		t.Errorf("answer %+v", got)
	}
	for _, want := range []string{"http/1.1", "h2"} {
		c := f.Config()
		c.HTTP2 = want == "h2"
		if err := f.Update(f.service(c)); err != nil {
			t.Fatal(err)
		}
		if got := f.negotiate("http/1.1", "h2").ConnectionState().NegotiatedProtocol; got != want {
			t.Errorf("protocol %q, want %q", got, want)
		}
	}
}

func TestAByteASecondIsTooSlowInBothProtocols(t *testing.T) {
	t.Parallel()
	f := startSecure(t)
	long := strings.Repeat("x", 200)
	var frames bytes.Buffer
	h2wire.New(&frames).Ask("long", long)
	var clients sync.WaitGroup
	for protocol, request := range map[string][]byte{
		"h2": frames.Bytes(), "http/1.1": []byte("GET / HTTP/1.1\r\nHost: localhost\r\nLong: " + long + "\r\n\r\n"),
	} {
		conn := f.negotiate(protocol)
		clients.Go(func() {
			slow := len(request) - 40
			_, _ = conn.Write(request[:slow])
			for _, b := range request[slow:] {
				_ = conn.SetReadDeadline(time.Now().Add(time.Second))
				if _, err := io.Copy(io.Discard, conn); !errors.Is(err, os.ErrDeadlineExceeded) {
					return
				}
				_, _ = conn.Write([]byte{b})
			}
			t.Errorf("%s: a head could take 40 s", protocol)
		})
	}
	clients.Wait()
}
