package upstream

import (
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"os"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// Connections are the connections to one API server that use the same client certificate, or none.
// docs/adr/0003 says which requests use HTTP/1.1 and which HTTP/2.
type Connections struct {
	transport *httpclient.Transport

	used atomic.Int64 // when the set was last looked up, in Unix seconds; only for sets with a certificate
}

// newConnections returns a set without connections.
func (u *Upstream) newConnections(o *Options, tlsConfig *tls.Config) *Connections {
	return &Connections{transport: httpclient.New(httpclient.Options{
		Address: o.Address, TLS: tlsConfig, Dial: o.Dial, MaxDials: o.MaxDials, HealthData: o.HealthData,
		VerifyWrite: o.VerifyConn,
		// Users set this variable of client-go behind proxies that break HTTP/2.
		HTTP2: os.Getenv("DISABLE_HTTP2") == "",
		// At a server that limits connections, idle ones must not keep others out.
		OnRefused: func() { u.each(false, func(t *httpclient.Transport) { t.TrimIdle(1) }) },
		OnLost: func() {
			u.Silence.NoteLost()
			u.CloseUnpinged()
		},
	})}
}

// Connect opens the connections that the first request needs, and returns when one of them is open.
func (c *Connections) Connect(ctx context.Context) error { return c.transport.Connect(ctx) }

// Keep opens an HTTP/2 connection in the background, or keeps the open one as if it had been used.
func (c *Connections) Keep() { c.transport.Keep() }

// Watch sends the request of a watch, see [httpclient.Transport.Watch].
func (c *Connections) Watch(ctx context.Context, r *httpclient.Request) (*http.Response, error) {
	return c.transport.Watch(ctx, r)
}

// Follow is Watch for a followed log. Over HTTP/2 it gets pings, so that a load balancer leaves a
// quiet log open.
func (c *Connections) Follow(ctx context.Context, r *httpclient.Request) (*http.Response, error) {
	return c.transport.Watch(ctx, r)
}

// Do sends a short request, see [httpclient.Transport.Do].
func (c *Connections) Do(ctx context.Context, r *httpclient.Request) (*http.Response, error) {
	return c.transport.Do(ctx, r)
}

// DoWithin sends a request, and returns early if the response is late, so that the caller can
// hedge. See [httpclient.Transport.DoWithin].
func (c *Connections) DoWithin(ctx context.Context, r *httpclient.Request, wait time.Duration) (*http.Response, *httpclient.Call, error) {
	return c.transport.DoWithin(ctx, r, wait)
}

// DoUnlessSilent sends a request, and returns early if a reused connection stays silent, so that
// the caller can try a new one. See [httpclient.Transport.DoUnlessSilent].
func (c *Connections) DoUnlessSilent(ctx context.Context, r *httpclient.Request, wait time.Duration) (*http.Response, *httpclient.Call, error) {
	return c.transport.DoUnlessSilent(ctx, r, wait)
}

// Begin sends a request without waiting for the response, see [httpclient.Transport.Begin].
func (c *Connections) Begin(ctx context.Context, r *httpclient.Request) *httpclient.Call {
	return c.transport.Begin(ctx, r)
}

// Upgrade sends a request that asks for another protocol, see
// [httpclient.Transport.Upgrade].
func (c *Connections) Upgrade(ctx context.Context, r *httpclient.Request) (*http.Response, httpclient.Upgraded, error) {
	return c.transport.Upgrade(ctx, r)
}

// certificateIdle is how long a certificate's connections may be unused before the arrival of
// another certificate closes them. By then the certificate was probably rotated, or its client has
// left.
const certificateIdle = 10 * time.Minute

// byCertificate has the connections to one API server, by client certificate. Two certificates never
// share a connection, because the API server authenticates each request as the certificate's user,
// whatever token the request carries.
type byCertificate struct {
	mu     sync.Mutex
	sets   map[auth.TLSIdentity]*Connections // guarded by mu
	closed bool                              // guarded by mu
}

// of returns the connections for the lease's certificate, and makes them with
// open if there are none yet.
func (c *byCertificate) of(l *auth.Lease, open func(*tls.Certificate) *Connections) *Connections {
	now := time.Now().Unix()
	c.mu.Lock()
	defer c.mu.Unlock()
	id := l.TLSIdentity()
	set := c.sets[id]
	if set == nil {
		c.prune(now)
		set = open(l.Certificate())
		if c.closed {
			set.transport.Close()
		}
		if c.sets == nil {
			c.sets = make(map[auth.TLSIdentity]*Connections)
		}
		c.sets[id] = set
	}
	set.used.Store(now)
	return set
}

// prune retires the sets that were not used for certificateIdle. Requests in flight on them may
// finish. The caller holds mu.
func (c *byCertificate) prune(now int64) {
	for id, set := range c.sets {
		if now-set.used.Load() > int64(certificateIdle/time.Second) {
			set.transport.Close()
			delete(c.sets, id)
		}
	}
}

// each calls do with every set. If closing is true, sets that are created later are closed
// immediately.
func (c *byCertificate) each(closing bool, do func(*httpclient.Transport)) {
	c.mu.Lock()
	c.closed = c.closed || closing
	sets := slices.Collect(maps.Values(c.sets))
	c.mu.Unlock()
	for _, set := range sets {
		do(set.transport)
	}
}
