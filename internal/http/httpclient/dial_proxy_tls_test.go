package httpclient_test

import (
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"net/url"
	"sync"
	"testing"
	"time"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// systemCA replaces the system's roots, which a process can do only once.
var systemCA = sync.OnceValue(func() *pki.Pair {
	ca := pki.NewAuthority("system")
	x509.SetFallbackRoots(ca.Pool())
	return ca
})

// dialHTTPSProxy asks a proxy with the given TLS settings for a tunnel.
func dialHTTPSProxy(t *testing.T, proxy, kubeconfig *tls.Config) error {
	s := httptest.NewTestServer(t, http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.TLS = proxy
	s.StartTLS()
	dial, err := httpclient.ProxyDial(&url.URL{Scheme: "https", Host: s.Listener.Addr().String()}, nil, kubeconfig)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := dial(t.Context(), "tcp", "127.0.0.1:1")
	if err == nil {
		conn.Close()
	}
	return err
}

func TestWhichHTTPSProxiesAreTrusted(t *testing.T) {
	t.Setenv("GODEBUG", "x509usefallbackroots=1")
	system, own, other := systemCA(), pki.NewAuthority("kubeconfig"), pki.NewAuthority("other")
	host, serverName := pki.Server("127.0.0.1"), pki.Server("api.test")
	private := &tls.Config{RootCAs: own.Pool()}
	named := &tls.Config{RootCAs: own.Pool(), ServerName: "api.test"}
	insecure, err := rest.TLSConfigFor(&rest.Config{Insecure: true}) // insecure-skip-tls-verify
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		certificate *pki.Pair
		kubeconfig  *tls.Config
		trusted     bool
	}{
		"the kubeconfig's CA":                      {own.Issue("p", host), private, true},
		"a system CA beside the kubeconfig's":      {system.Issue("p", host), private, true},
		"a system CA for a plain server":           {system.Issue("p", host), nil, true},
		"an unknown CA":                            {other.Issue("p", host), private, false},
		"an unknown CA for a plain server":         {other.Issue("p", host), nil, false},
		"an unknown CA without verification":       {other.Issue("p", host), insecure, true},
		"another name":                             {own.Issue("p", serverName), private, false},
		"an expired certificate":                   {own.Issue("p", host, pki.Until(time.Now().Add(-time.Hour))), private, false},
		"a client's certificate":                   {own.Issue("p", pki.Hosts("127.0.0.1"), pki.Client()), private, false},
		"its own name despite tls-server-name":     {own.Issue("p", host), named, true},
		"tls-server-name from the kubeconfig's CA": {own.Issue("p", serverName), named, true},
		"tls-server-name from a system CA":         {system.Issue("p", serverName), named, false},
		"tls-server-name without a kubeconfig CA":  {system.Issue("p", serverName), &tls.Config{ServerName: "api.test"}, true},
	} {
		t.Run(name, func(t *testing.T) {
			err := dialHTTPSProxy(t, &tls.Config{Certificates: []tls.Certificate{c.certificate.TLS()}}, c.kubeconfig)
			if (err == nil) != c.trusted {
				t.Errorf("error %v, want trusted: %t", err, c.trusted)
			}
		})
	}
}

func TestAnHTTPSProxyGetsOnlyAClientCertificateThatItAccepts(t *testing.T) {
	ca := pki.NewAuthority("kubeconfig")
	kubeconfig := &tls.Config{
		RootCAs: ca.Pool(),
		GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
			return new(ca.Issue("ann", pki.Client()).TLS()), nil
		},
	}
	for name, proxy := range map[string]*tls.Config{
		"it requires the certificate":      {ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: ca.Pool()},
		"it takes none, or a different CA": {ClientAuth: tls.VerifyClientCertIfGiven, ClientCAs: pki.NewAuthority("other").Pool()},
	} {
		proxy.Certificates = []tls.Certificate{ca.Issue("p", pki.Server("127.0.0.1")).TLS()}
		if err := dialHTTPSProxy(t, proxy, kubeconfig); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}
