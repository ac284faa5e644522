package frontend

import (
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func keyPair(certificate, key []byte) tls.Certificate {
	pair, err := tls.X509KeyPair(certificate, key)
	if err != nil {
		panic(err)
	}
	return pair
}

// startOptional starts a listener whose handler returns the Authorization header, and a client's settings for it.
func startOptional(t *testing.T) (*front, *tls.Config) {
	t.Helper()
	secure := &OptionalTLS{Certificate: keyPair(fakeapi.NewCA(t).ServerCertificate(t)), Token: "placeholder", Refusal: "use the original"}
	c := listener("127.0.0.1:0", config.Single)
	f := start(t, c, func(o *Options) { o.OptionalTLS = secure })
	s := f.service(c)
	s.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { fmt.Fprintf(w, "served %q", r.Header["Authorization"]) })
	if err := f.Update(s); err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(secure.Certificate.Leaf)
	return f, &tls.Config{RootCAs: roots}
}

func TestOverOptionalTLSOnlyThePlaceholderIsServed(t *testing.T) {
	f, trusting := startOptional(t)
	silent := dialAs(t, os.Geteuid(), f.Addr()) // delays nobody
	defer silent.Close()
	const placeholder, refused = "Bearer placeholder", "use the original"
	for _, tc := range []struct {
		name, scheme  string
		authorization []string
		certificate   bool
		want          string
	}{
		{"the placeholder is served, and not forwarded", "https", []string{placeholder}, false, "served []"},
		{"another token is refused", "https", []string{"Bearer viewer"}, false, refused},
		{"a second token is refused", "https", []string{placeholder, "Bearer viewer"}, false, refused},
		{"a password is refused", "https", []string{"Basic YTpi"}, false, refused},
		{"a user without a credential is refused", "https", nil, false, refused},
		{"a certificate is refused", "https", nil, true, refused},
		{"a certificate beside the placeholder is refused", "https", []string{placeholder}, true, refused},
		{"plain HTTP needs no token", "http", nil, false, "served []"},
		{"plain HTTP keeps its own token", "http", []string{"Bearer viewer"}, false, `served ["Bearer viewer"]`},
	} {
		t.Run(tc.name, func(t *testing.T) {
			settings := trusting.Clone()
			if tc.certificate {
				settings.Certificates = []tls.Certificate{keyPair(fakeapi.NewCA(t).ClientCertificate(t, "viewer"))}
			}
			r, _ := http.NewRequest(http.MethodGet, tc.scheme+"://127.0.0.1/api/v1/pods", nil)
			r.Header["Authorization"] = tc.authorization
			response, err := f.client(settings).Do(r)
			if err != nil {
				t.Fatal(err)
			}
			body, _ := io.ReadAll(response.Body)
			forbidden := response.StatusCode == http.StatusForbidden
			if !strings.Contains(string(body), tc.want) || forbidden != (tc.want == refused) || response.Close {
				t.Errorf("%s %s, want %s on a connection that stays open", response.Status, body, tc.want)
			}
		})
	}
}

func TestAShutdownClosesASilentConnection(t *testing.T) {
	f, _ := startOptional(t)
	silent := dialAs(t, os.Geteuid(), f.Addr())
	get(t, f.client(nil), "http://test") // is accepted after the silent one
	f.Close()
	if err := f.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, err := silent.Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("the silent connection reads %v, want its end", err)
	}
}

func TestSilentConnectionsAreBounded(t *testing.T) {
	f, _ := startOptional(t)
	f.limiter.SetLimit(1)
	f.limiter.AddPending(1)
	defer f.limiter.AddPending(-1)
	_, err := dialAs(t, os.Geteuid(), f.Addr()).Read(make([]byte, 1))
	if err != io.EOF || f.logs.FilterField(zap.Error(errManySilent)).Len() != 1 {
		t.Errorf("read %v, and the log has %v", err, f.logs.All())
	}
}

func TestAPanicBeforeTheFirstByteClosesOnlyThatConnection(t *testing.T) {
	f, _ := startOptional(t)
	plant.At(t, "connection's first byte")
	if _, err := dialAs(t, os.Geteuid(), f.Addr()).Read(make([]byte, 1)); err != io.EOF {
		t.Errorf("read %v, want the connection's end", err)
	}
	get(t, f.client(nil), "http://test")
}

func TestAGateRespondsOverTLSToo(t *testing.T) {
	f, trusting := startOptional(t)
	socket, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer socket.Close()
	trusting.ServerName = "127.0.0.1"
	client := tls.Client(dialAs(t, os.Geteuid(), socket.Addr()), trusting)
	accepted, err := socket.Accept()
	if err != nil {
		t.Fatal(err)
	}
	NewGate(GateOptions{TLS: f.options.OptionalTLS}).Unavailable(accepted, "no context")
	if response, body := ask(t, client); response.StatusCode != http.StatusServiceUnavailable || !strings.Contains(body, "no context") {
		t.Errorf("%s %s", response.Status, body)
	}
}
