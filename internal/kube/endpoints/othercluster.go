package endpoints

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// checkTimeout bounds the examination of the addresses, which are examined in parallel.
const checkTimeout = 2 * time.Second

// Server is the kubeconfig's server, and how to connect to it.
type Server struct {
	URL   *url.URL
	TLS   *tls.Config // never nil
	Proxy func(*http.Request) (*url.URL, error)
	Dial  func(ctx context.Context, network, address string) (net.Conn, error) // nil: a net.Dialer
	// Lookup resolves the server's name. If it is nil, only an IP address counts as listed.
	Lookup func(ctx context.Context, network, host string) ([]netip.Addr, error)
}

func (s Server) port() string { return cmp.Or(s.URL.Port(), "443") }

// Foreign reports whether the server is a proxy, and the addresses belong to the API
// servers behind it: at least one presents a certificate from another CA or for
// another name than the kubeconfig expects, and none presents the expected one. No
// credential is sent to them. If none responds, it returns previous, the result of the last call.
func (s Server) Foreign(ctx context.Context, addresses []string, previous bool) bool {
	if slices.Contains(addresses, net.JoinHostPort(s.URL.Hostname(), s.port())) {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	found := make([]certificateMatch, len(addresses))
	var work sync.WaitGroup
	for i, address := range addresses {
		certificateCheckGuard.GoIn(&work, func() { found[i] = s.examine(ctx, address) })
	}
	work.Wait()
	return (previous || slices.Contains(found, foreign)) && !slices.Contains(found, own)
}

var certificateCheckGuard = guard.At("certificates of discovered API servers")

// certificateMatch says whether a server's certificate is the expected one.
type certificateMatch int

const (
	unknown certificateMatch = iota // the server did not respond
	own
	foreign
)

func (s Server) examine(ctx context.Context, address string) certificateMatch {
	config := s.TLS.Clone()
	config.Certificates = nil
	config.GetClientCertificate = nil
	if config.ServerName == "" {
		config.ServerName = s.URL.Hostname()
	}
	at := &url.URL{Scheme: "https", Host: address, Path: s.URL.Path, RawPath: s.URL.RawPath}
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, at.JoinPath("livez").String(), nil)
	if err != nil {
		return unknown
	}
	r.Header.Set("User-Agent", "kuberelay discovery")
	dial := httpclient.EgressDial(at, s.Proxy, s.Dial, s.TLS)
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return unknown // a certificate error would be the egress proxy's
	}
	defer conn.Close() // http.Transport would continue a TLS handshake after ctx has ended
	transport := &http.Transport{
		DialContext:     func(context.Context, string, string) (net.Conn, error) { return conn, nil },
		TLSClientConfig: config, DisableKeepAlives: true,
	}
	response, err := transport.RoundTrip(r)
	switch {
	case err == nil:
		response.Body.Close()
		return own
	case errors.As(err, new(x509.UnknownAuthorityError)), errors.As(err, new(x509.HostnameError)):
		return foreign
	case errors.As(err, new(x509.CertificateInvalidError)):
		return own // the expected certificate, but expired or otherwise invalid; health checks report that
	}
	return unknown
}
