package fakeapi

import (
	"bufio"
	"context"
	"crypto/tls"
	"encoding/binary"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// EgressProxy is what a kubeconfig's proxy-url names. It takes every host for 127.0.0.1.
type EgressProxy struct {
	URL     *url.URL
	CAPEM   []byte       // of its own CA, for the scheme https
	Tunnels atomic.Int64 // how many were requested

	dial func(ctx context.Context, network, address string) (net.Conn, error)
}

// NewEgressProxy starts a proxy for the scheme http, https or socks5, which ends with the test. The
// certificate of an https proxy is for the given names.
func NewEgressProxy(t testing.TB, scheme string, names ...string) *EgressProxy {
	t.Helper()
	l := testnet.Listen(t, "127.0.0.1:0")
	p := &EgressProxy{URL: &url.URL{Scheme: scheme, Host: l.Addr().String()}, dial: testnet.Dialer(t)}
	if scheme == "https" {
		ca := pki.NewAuthority("egress-ca")
		p.CAPEM = ca.PEM
		certificate := ca.Issue("egress", pki.Server(names...)).TLS()
		l = tls.NewListener(l, &tls.Config{MinVersion: tls.VersionTLS12, Certificates: []tls.Certificate{certificate}})
	}
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			client, err := l.Accept()
			if err != nil {
				return
			}
			wg.Go(func() { p.serve(ctx, client) })
		}
	})
	t.Cleanup(func() {
		cancel()
		_ = l.Close()
		wg.Wait()
	})
	return p
}

// Except returns a Proxy func for a rest.Config, as with NO_PROXY set to one host:port.
func (p *EgressProxy) Except(address string) func(*http.Request) (*url.URL, error) {
	return func(r *http.Request) (proxy *url.URL, _ error) {
		if r.URL.Host != address {
			proxy = p.URL
		}
		return proxy, nil
	}
}

func (p *EgressProxy) serve(ctx context.Context, client net.Conn) {
	defer client.Close()
	defer context.AfterFunc(ctx, func() { _ = client.Close() })()
	read := readConnect
	if p.URL.Scheme == "socks5" {
		read = readSOCKS
	}
	port, success := read(client)
	if port == "" {
		return
	}
	p.Tunnels.Add(1)
	server, err := p.dial(ctx, "tcp", "127.0.0.1:"+port)
	if err != nil {
		return
	}
	_, _ = io.WriteString(client, success)
	var wg sync.WaitGroup
	wg.Go(func() {
		_, _ = io.Copy(client, server)
		_ = client.Close()
	})
	_, _ = io.Copy(server, client)
	_ = server.Close()
	wg.Wait()
}

// readConnect returns the port that a client asks for, or "", and the response that opens the tunnel.
func readConnect(client net.Conn) (port, success string) {
	r, err := http.ReadRequest(bufio.NewReader(client))
	if err != nil || r.Method != http.MethodConnect {
		return "", ""
	}
	return r.URL.Port(), "HTTP/1.1 200 OK\r\n\r\n"
}

// readSOCKS is readConnect for RFC 1928, with a name or an IPv4 address.
func readSOCKS(client net.Conn) (port, success string) {
	var err error
	take := func(n byte) []byte {
		b := make([]byte, n)
		_, err = io.ReadFull(client, b)
		return b
	}
	take(take(2)[1])
	_, _ = client.Write([]byte{5, 0}) // no authentication
	const domainName = 3
	if take(4)[3] == domainName {
		take(take(1)[0])
	} else {
		take(net.IPv4len)
	}
	number := binary.BigEndian.Uint16(take(2))
	if err != nil {
		return "", ""
	}
	return strconv.Itoa(int(number)), "\x05\x00\x00\x01\x00\x00\x00\x00\x00\x00"
}
