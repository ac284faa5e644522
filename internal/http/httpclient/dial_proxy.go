package httpclient

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"time"

	"golang.org/x/net/proxy"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// maxConnectHeaders bounds a proxy's response to CONNECT.
const maxConnectHeaders = 64 << 10

// DialFunc has the signature of net.Dialer.DialContext.
type DialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// ProxyDial returns a DialFunc that connects through a proxy: CONNECT for the
// schemes http and https (RFC 9110 §9.3.6), SOCKS version 5 for socks5 and
// socks5h (RFC 1928; the proxy resolves names in both cases). The URL's user
// and password are sent as Proxy-Authorization or as SOCKS credentials, and
// never appear in an error.
//
// dial reaches the proxy; nil means NewDialer. tlsConfig is the kubeconfig's, and may be nil. An https proxy
// is trusted if client-go would trust it with that configuration, or if it has a certificate for its own
// name from the kubeconfig's CA or the system's.
func ProxyDial(proxyURL *url.URL, dial DialFunc, tlsConfig *tls.Config) (DialFunc, error) {
	if dial == nil {
		dial = NewDialer().DialContext
	}
	if proxyURL.Hostname() == "" {
		return nil, fmt.Errorf("proxy URL %s://%s has no host", proxyURL.Scheme, proxyURL.Host)
	}
	switch proxyURL.Scheme {
	case "http", "https":
		p := &connectProxy{addr: ProxyAddress(proxyURL), auth: basicAuth(proxyURL.User), dial: dial}
		if proxyURL.Scheme == "https" {
			p.tls = proxyTLS(proxyURL.Hostname(), tlsConfig)
		}
		return p.dialContext, nil
	case "socks5", "socks5h":
		return socksDial(proxyURL, dial), nil
	}
	return nil, fmt.Errorf("proxy %s: unsupported scheme %q, use http, https or socks5", proxyURL.Host, proxyURL.Scheme)
}

// EgressDial returns a DialFunc that takes the same route to a server as requests do: [ProxyDial] if proxyFor
// returns a proxy for the server, and otherwise dial. Use it in place of [http.Transport.Proxy], which would
// verify an https proxy as if it were the server.
func EgressDial(server *url.URL, proxyFor func(*http.Request) (*url.URL, error), dial DialFunc, tlsConfig *tls.Config) DialFunc {
	if dial == nil {
		dial = NewDialer().DialContext
	}
	via, err := proxyFor(&http.Request{URL: server, Header: http.Header{}})
	if err == nil && via != nil {
		dial, err = ProxyDial(via, dial, tlsConfig)
	}
	if err != nil {
		return func(context.Context, string, string) (net.Conn, error) { return nil, err }
	}
	return dial
}

var proxyPorts = map[string]string{"http": "80", "https": "443", "socks5": "1080", "socks5h": "1080"}

// ProxyAddress returns a proxy's host:port, with its scheme's default port if the URL has none.
func ProxyAddress(u *url.URL) string {
	return net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), proxyPorts[u.Scheme]))
}

func basicAuth(user *url.Userinfo) string {
	if user == nil {
		return ""
	}
	password, _ := user.Password()
	return "Basic " + base64.StdEncoding.EncodeToString([]byte(user.Username()+":"+password))
}

// connectProxy is an HTTP or HTTPS proxy that supports CONNECT. Unlike net/http, this package uses CONNECT even
// for an http:// server, so the proxy has to allow that.
type connectProxy struct {
	addr string
	auth string // Proxy-Authorization's value, or empty
	dial DialFunc
	tls  *tls.Config // to the proxy; nil: plain
}

var proxyDialCancelGuard = guard.At("proxy dial end")

// dialContext is a DialFunc.
func (p *connectProxy) dialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	neterr.TraceProxy(ctx, p.addr)
	raw, err := p.dial(ctx, network, p.addr)
	if err != nil {
		return nil, &neterr.ProxyError{Address: p.addr, Err: err}
	}
	sock := newSocket(raw)
	var conn net.Conn = sock
	if p.tls != nil {
		conn = tls.Client(sock, p.tls)
	}
	stop := proxyDialCancelGuard.OnDone(ctx, func() { _ = sock.SetDeadline(time.Unix(1, 0)) })
	err = p.connect(conn, addr)
	if !stop() && err == nil {
		err = context.Cause(ctx)
	}
	if err != nil {
		_ = sock.Close()
		return nil, &neterr.ProxyError{Address: p.addr, Err: ended(ctx, err)}
	}
	return conn, nil
}

// connect requests the tunnel. It reads no byte beyond the response headers.
func (p *connectProxy) connect(conn net.Conn, addr string) error {
	req := "CONNECT " + addr + " HTTP/1.1\r\nHost: " + addr + "\r\n"
	if p.auth != "" {
		req += "Proxy-Authorization: " + p.auth + "\r\n"
	}
	if !isVisible(addr) {
		return fmt.Errorf("invalid address %q", addr)
	}
	if _, err := conn.Write([]byte(req + "\r\n")); err != nil {
		return err
	}
	rd := h1wire.Reader{Source: conn}
	head, err := rd.Headers("HTTP/1.", maxConnectHeaders)
	if err != nil {
		return fmt.Errorf("response to CONNECT %s: %w", addr, h1wire.UnexpectedEOF(err))
	}
	var resp http.Response
	if _, err := parseResponse(&resp, head, http.MethodConnect); err != nil {
		return fmt.Errorf("response to CONNECT %s: %w", addr, err)
	}
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("CONNECT %s: refused with %q", addr, resp.Status)
	}
	if rd.Buffered() > 0 {
		return fmt.Errorf("CONNECT %s: the proxy sent data ahead of the tunnel", addr)
	}
	return nil
}

// socksDial returns a DialFunc over a SOCKS5 proxy.
func socksDial(u *url.URL, dial DialFunc) DialFunc {
	addr := ProxyAddress(u)
	var auth *proxy.Auth
	if u.User != nil {
		password, _ := u.User.Password()
		auth = &proxy.Auth{User: u.User.Username(), Password: password}
	}
	return func(ctx context.Context, network, target string) (net.Conn, error) {
		neterr.TraceProxy(ctx, addr)
		forward := &forwardDialer{dial: dial}
		d, err := proxy.SOCKS5(network, addr, auth, forward)
		if err != nil {
			return nil, &neterr.ProxyError{Address: addr, Err: err}
		}
		// The negotiation leaves nothing unread, so the plain connection is returned: unlike SOCKS5's wrapper
		// it supports non-blocking reads.
		if _, err := d.(proxy.ContextDialer).DialContext(ctx, network, target); err != nil {
			return nil, &neterr.ProxyError{Address: addr, Err: ended(ctx, err)}
		}
		return forward.conn, nil
	}
}

// forwardDialer dials the SOCKS proxy, once, and keeps the connection.
type forwardDialer struct {
	dial DialFunc
	conn net.Conn
}

func (f *forwardDialer) Dial(network, addr string) (net.Conn, error) {
	return f.DialContext(context.Background(), network, addr)
}

func (f *forwardDialer) DialContext(ctx context.Context, network, addr string) (net.Conn, error) {
	var err error
	f.conn, err = f.dial(ctx, network, addr)
	return f.conn, err
}
