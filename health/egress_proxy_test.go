package health

import (
	"crypto/tls"
	"crypto/x509"
	"net/url"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

func TestAProbeSaysWhoseCertificateIsNotTrusted(t *testing.T) {
	server := &url.URL{Scheme: "https", Host: fakeapi.New(t, fakeapi.Options{}).Addr}
	egress := fakeapi.NewEgressProxy(t, "https", "127.0.0.1")
	for want, trusted := range map[string][]byte{
		"certificate of the egress proxy " + egress.URL.Host: nil,
		"is not signed by the cluster's CA":                  egress.CAPEM,
	} {
		config := &tls.Config{RootCAs: x509.NewCertPool()}
		config.RootCAs.AppendCertsFromPEM(trusted)
		dial, err := httpclient.ProxyDial(egress.URL, nil, config)
		if err != nil {
			t.Fatal(err)
		}
		prober := NewHTTPProber(HTTPProberOptions{Dial: dial, TLS: func(Target) *tls.Config { return config }})
		r := prober.Probe(t.Context(), Target{ID: server.Host, URL: server}, "/readyz", true)
		if r.Kind != Certificate || !strings.Contains(r.Err.Error(), want) {
			t.Errorf("%v: %v, want %q", r.Kind, r.Err, want)
		}
	}
}
