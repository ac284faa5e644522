// Package oidcclient has the HTTP client with which OpenID Connect issuers are
// called: it bounds their responses, and follows no redirect to another host.
package oidcclient

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net/http"
	"time"
)

const (
	// MaxDocument bounds the bytes of a response's body. Reading more is an error.
	MaxDocument = 1<<20 - 1
	// maxRedirects is how many redirects within the issuer's own host are followed.
	maxRedirects = 3
)

// New returns a client that verifies certificates with roots, by default the
// system's. The timeout bounds each request, its body included. It keeps no
// connections.
func New(roots *x509.CertPool, timeout time.Duration) *http.Client {
	return &http.Client{
		Timeout: timeout,
		Transport: bounded{&http.Transport{
			Proxy:                  http.ProxyFromEnvironment,
			TLSClientConfig:        &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
			DisableKeepAlives:      true,
			MaxResponseHeaderBytes: 64 << 10,
		}},
		CheckRedirect: func(r *http.Request, via []*http.Request) error {
			switch {
			case r.URL.Scheme != "https" || r.URL.Host != via[0].URL.Host:
				return errors.New("the issuer redirects to another host, which is not followed")
			case len(via) > maxRedirects:
				return errors.New("the issuer redirects too often")
			}
			return nil
		},
	}
}

// bounded makes reading more than MaxDocument of a response's body an error.
type bounded struct{ *http.Transport }

// RoundTrip implements [http.RoundTripper].
func (b bounded) RoundTrip(r *http.Request) (*http.Response, error) {
	resp, err := b.Transport.RoundTrip(r)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, MaxDocument)
	}
	return resp, err
}
