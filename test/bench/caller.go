package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"maps"
	"net/http"

	utilnet "k8s.io/apimachinery/pkg/util/net"
)

// caller is a client of a proxy, with connections of its own.
type caller struct {
	proxy     *proxy
	transport *http.Transport
	header    http.Header // further fields of each request
}

func (p *proxy) caller() *caller {
	t := &http.Transport{TLSClientConfig: p.tls.Clone(), DisableCompression: true, MaxIdleConnsPerHost: 16}
	if p.http2 {
		t = utilnet.SetTransportDefaults(t) // as client-go does
	}
	return &caller{proxy: p, transport: t}
}

func (c *caller) close() { c.transport.CloseIdleConnections() }

// open returns the body of a response with the status 200.
func (c *caller) open(ctx context.Context, method, path string, body []byte) (io.ReadCloser, error) {
	r, err := http.NewRequestWithContext(ctx, method, "http://"+c.proxy.addr+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	r.Host = c.proxy.host
	maps.Copy(r.Header, c.header)
	if c.proxy.tls != nil {
		r.URL.Scheme = "https"
	}
	if c.proxy.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.proxy.token)
	}
	resp, err := c.transport.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK || c.proxy.http2 && resp.ProtoMajor != 2 {
		defer func() { _ = resp.Body.Close() }()
		said, _ := io.ReadAll(io.LimitReader(resp.Body, 400))
		return nil, fmt.Errorf("%s %d: %s", resp.Proto, resp.StatusCode, said)
	}
	return resp.Body, nil
}

// fetch is open, and reads the body.
func (c *caller) fetch(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	answer, err := c.open(ctx, method, path, body)
	if err != nil {
		return nil, err
	}
	defer func() { _ = answer.Close() }()
	return io.ReadAll(answer)
}

// trusting returns the TLS settings of a client of the origins' certificate.
func trusting(ca []byte) *tls.Config {
	pool := x509.NewCertPool()
	pool.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: pool, ServerName: originName}
}
