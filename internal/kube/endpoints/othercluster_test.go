package endpoints_test

import (
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"net/url"
	"testing"

	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// named is the server as a kubeconfig names it.
func named(t *testing.T, s *fakeapi.Server) endpoints.Server {
	t.Helper()
	u, err := url.Parse(s.URL)
	if err != nil {
		t.Fatal(err)
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(s.CAPEM)
	return endpoints.Server{URL: u, TLS: &tls.Config{RootCAs: roots}, Proxy: func(*http.Request) (*url.URL, error) { return nil, nil }}
}

func TestForeignServersAreThoseBehindAProxy(t *testing.T) {
	front := fakeapi.New(t, fakeapi.Options{})
	sibling := fakeapi.New(t, fakeapi.Options{CA: front.CA})
	expired := fakeapi.New(t, fakeapi.Options{CA: front.CA})
	expired.SetCertificate(fakeapi.Expired)
	renamed := fakeapi.New(t, fakeapi.Options{CA: front.CA})
	renamed.SetCertificate(fakeapi.WrongName)
	behind, other := fakeapi.New(t, fakeapi.Options{}), fakeapi.New(t, fakeapi.Options{})
	gone := fakeapi.New(t, fakeapi.Options{CA: front.CA})
	gone.Down()
	for name, c := range map[string]struct {
		addresses []*fakeapi.Server
		want      bool
	}{
		"all are of another authority":           {[]*fakeapi.Server{behind, other}, true},
		"all are of the authority, other names":  {[]*fakeapi.Server{renamed}, true},
		"one is of another authority, one gone":  {[]*fakeapi.Server{behind, gone}, true},
		"one is the server itself":               {[]*fakeapi.Server{behind, front}, false},
		"one is of the authority":                {[]*fakeapi.Server{behind, sibling}, false},
		"one is of the authority, and expired":   {[]*fakeapi.Server{behind, expired}, false},
		"nobody answers, which says nothing yet": {[]*fakeapi.Server{gone}, false},
	} {
		t.Run(name, func(t *testing.T) {
			var addresses []string
			for _, s := range c.addresses {
				addresses = append(addresses, s.Addr)
			}
			if got := named(t, front).Foreign(t.Context(), addresses, false); got != c.want {
				t.Errorf("foreign: %t, want %t", got, c.want)
			}
		})
	}
	if named(t, front).Foreign(t.Context(), []string{gone.Addr, sibling.Addr}, true) {
		t.Error("the previous result overrides a server that has the expected certificate")
	}
	for _, s := range []*fakeapi.Server{behind, sibling} {
		for _, r := range s.Requests() {
			if r.Header.Get("Authorization") != "" {
				t.Errorf("%s got a credential", s.Addr)
			}
		}
	}
}

// A server whose examination panicked counts as unknown.
func TestAPanicLeavesAServerUnknown(t *testing.T) {
	plant.At(t, "certificates of discovered API servers")
	front, behind := fakeapi.New(t, fakeapi.Options{}), fakeapi.New(t, fakeapi.Options{})
	if named(t, front).Foreign(t.Context(), []string{behind.Addr}, false) {
		t.Error("the server counts as foreign")
	}
}

func TestAnEgressProxysCertificateSaysNothingAboutAServer(t *testing.T) {
	front := fakeapi.New(t, fakeapi.Options{})
	sibling := fakeapi.New(t, fakeapi.Options{CA: front.CA})
	server := named(t, front)
	server.Proxy = http.ProxyURL(fakeapi.NewEgressProxy(t, "https", "127.0.0.1").URL) // its CA is not trusted
	for _, previous := range []bool{false, true} {
		if got := server.Foreign(t.Context(), []string{sibling.Addr}, previous); got != previous {
			t.Errorf("foreign: %t, want the previous result", got)
		}
	}
}
