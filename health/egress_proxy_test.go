package health

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/url"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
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

func TestProbesAndRequestsBlameTheEgressProxy(t *testing.T) {
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for _, scheme := range []string{"http", "socks5"} {
		for kind, reason := range map[ResultKind]string{Refused: "egress proxy squid:3128: connection refused", ConnectTimeout: "through the egress proxy"} {
			synctest.Test(t, func(t *testing.T) {
				dial, err := httpclient.ProxyDial(&url.URL{Scheme: scheme, Host: "squid:3128"}, func(ctx context.Context, _, _ string) (net.Conn, error) {
					if kind == Refused {
						return nil, refused
					}
					<-ctx.Done()
					return nil, ctx.Err()
				}, nil)
				if err != nil {
					t.Fatal(err)
				}
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				defer cancel()
				r := NewHTTPProber(HTTPProberOptions{Dial: dial}).Probe(ctx, Target{URL: &url.URL{Scheme: "https", Host: "api:443"}}, "/readyz", true)
				if r.Kind != kind || r.Diagnosis != cause.EgressProxy || !strings.Contains(r.Err.Error(), reason) {
					t.Errorf("%s: %v, %s: %v", scheme, r.Kind, r.Diagnosis, r.Err)
				}
				_, err = dial(ctx, "tcp", "api:443")
				if kind, _ := classify(err); diagnoseError(kind, err) != cause.EgressProxy {
					t.Errorf("%s: a request's error %q is not blamed on the proxy", scheme, err)
				}
				time.Sleep(silence.SlowDial) // simulated; the probe's dial ends
			})
		}
	}
}
