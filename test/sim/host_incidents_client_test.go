//go:build slow

package sim

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// connectionUse is how a client treats its connections.
type connectionUse string

const (
	freshConnections connectionUse = "fresh" // one for each request, like a series of kubectl commands
	keptHTTP1        connectionUse = "http1"
	keptHTTP2        connectionUse = "http2"
)

// fleetPace is the time between two requests of a client.
const fleetPace = 500 * time.Millisecond

// fleetClient is a program of the user. It does not retry.
type fleetClient struct {
	fleet     *fleet
	url       string
	token     string // empty at a proxy
	timeout   time.Duration
	transport *http.Transport
	dials     atomic.Int64
}

func (f *fleet) newClient(url string, use connectionUse, dial dialFunc) *fleetClient {
	c := &fleetClient{fleet: f, url: url, token: tokenOf(fleetUser), timeout: 5 * time.Second}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(authority().pem)
	c.transport = &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots},
		DisableKeepAlives: use == freshConnections,
		ForceAttemptHTTP2: use != keptHTTP1,
		DialContext: func(ctx context.Context, network, address string) (net.Conn, error) {
			c.dials.Add(1)
			return dial(ctx, network, address)
		},
	}
	return c
}

// client returns a client of the host's TLS listener, on another machine.
func (h *fleetHost) client(use connectionUse) *fleetClient {
	dial := h.fleet.net.dialFrom(newProcess("client", "10.2.0.1"))
	return h.fleet.newClient(h.relay().advertiseURL(), use, dial)
}

// loopbackClient returns a client of a daemon's plain listener.
func (f *fleet) loopbackClient(r *relay) *fleetClient {
	return f.newClient(r.url(), keptHTTP1, f.net.dialFrom(newProcess("client", "127.0.0.1")))
}

func (p *fleetProxy) client() *fleetClient {
	c := p.fleet.loopbackClient(p.relay)
	c.token = ""
	return c
}

// fleetResult is the outcome of a request, or an event of a watch.
type fleetResult struct {
	began, took time.Duration
	code        int    // 0: there was no response
	text        string // the body or the error
	host        string // that has forwarded it
	writeID     string
}

func (r fleetResult) ok() bool { return r.code != 0 && r.code < http.StatusMultipleChoices }

func (r fleetResult) String() string {
	return fmt.Sprintf("%d after %v (sent at %v): %.400s", r.code, r.took, r.began, strings.TrimSpace(r.text))
}

// send returns a response whose body is closed when ctx ends.
func (c *fleetClient) send(ctx context.Context, q stageRequest, writeID string) (*http.Response, error) {
	var body io.Reader
	if q == stageWrite {
		body = strings.NewReader(`{"metadata":{"generateName":"new-"}}`)
	}
	r, err := http.NewRequestWithContext(ctx, q.method, c.url+q.target, body)
	if err != nil {
		return nil, err
	}
	if writeID != "" {
		r.Header.Set(requestHeader, writeID)
	}
	if c.token != "" {
		r.Header.Set("Authorization", "Bearer "+c.token)
	}
	if q.upgrade != "" {
		r.Header.Set("Connection", "Upgrade")
		r.Header.Set("Upgrade", q.upgrade)
	}
	resp, err := c.transport.RoundTrip(r)
	if err == nil && resp.StatusCode == http.StatusSwitchingProtocols {
		context.AfterFunc(ctx, func() { resp.Body.Close() })
	}
	return resp, err
}

// call sends a request. Of a stream, it reads only the headers.
func (c *fleetClient) call(q stageRequest) fleetResult {
	f := c.fleet
	ctx, cancel := context.WithTimeout(f.ctx, c.timeout)
	defer cancel()
	r := fleetResult{began: f.now()}
	if q == stageWrite {
		id := f.api.lastWriteID.Add(1)
		r.writeID = strconv.FormatInt(id, 10)
	}
	resp, err := c.send(ctx, q, r.writeID)
	r.took = f.now() - r.began
	if err != nil {
		r.text = err.Error()
		return r
	}
	r.code = resp.StatusCode
	_, r.host, _ = strings.Cut(resp.Header.Get(serverHeader), "-")
	isStream := q == stageWatch || q == stageExec
	if !isStream || !r.ok() {
		r.text = bodyOf(resp)
	}
	return r
}

// want ends the test unless a request gets a status code within a second.
func (c *fleetClient) want(q stageRequest, code int) {
	c.fleet.t.Helper()
	r := c.call(q)
	if r.code != code || r.took > time.Second {
		c.fleet.t.Fatalf("%s: want %d at once, got %v", q.name, code, r)
	}
}

func (c *fleetClient) canWrite() bool { return c.call(stageWrite).ok() }

// follow opens a stream, and returns a func that reports whether its lines still arrive.
func (c *fleetClient) follow(q stageRequest) (flows func() bool) {
	f := c.fleet
	resp, err := c.send(f.ctx, q, "")
	f.must(err)
	var lines atomic.Int64
	f.opened.Go(func() {
		scanner := bufio.NewScanner(resp.Body)
		for scanner.Scan() {
			lines.Add(1)
		}
	})
	return func() bool {
		before := lines.Load()
		time.Sleep(5 * stageTick)
		return lines.Load() > before+1
	}
}

// repeatFor calls step at the pace of a client.
func (f *fleet) repeatFor(d time.Duration, step func()) {
	end := f.now() + d
	for f.now() < end {
		step()
		time.Sleep(fleetPace)
	}
}
