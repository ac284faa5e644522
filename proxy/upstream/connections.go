package upstream

import (
	"context"
	"crypto/tls"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/http/h2client"
)

// Connections are those to one API server that use one client certificate, or
// none: HTTP/1.1 for short requests and upgrades, HTTP/2 for watches, which share
// a few connections.
type Connections struct {
	http1     *h1.Transport
	http2     *h2client.Transport
	connector *connector // of http2

	used atomic.Int64 // Unix seconds of the last look-up; kept for certificates only
}

func newConnections(o *Options, tlsConfig *tls.Config) *Connections {
	watches := newConnector(o, tlsConfig)
	return &Connections{
		http1:     h1.New(h1.Options{Address: o.Address, TLS: tlsConfig, Dial: o.Dial, MaxDials: o.MaxDials, Evidence: o.Evidence}),
		http2:     h2client.New(watches.connect, o.Evidence),
		connector: watches,
	}
}

// Do sends a request over HTTP/1.1, see [h1.Transport.Do].
func (c *Connections) Do(ctx context.Context, r *h1.Request) (*http.Response, error) {
	return c.http1.Do(ctx, r)
}

// DoWithin sends a request that has other ways if the answer is late, see
// [h1.Transport.DoWithin].
func (c *Connections) DoWithin(ctx context.Context, r *h1.Request, patience time.Duration) (*http.Response, *h1.Call, error) {
	return c.http1.DoWithin(ctx, r, patience)
}

// DoUnlessSilent sends a request that has other ways if a used connection stays silent, see
// [h1.Transport.DoUnlessSilent].
func (c *Connections) DoUnlessSilent(ctx context.Context, r *h1.Request, patience time.Duration) (*http.Response, *h1.Call, error) {
	return c.http1.DoUnlessSilent(ctx, r, patience)
}

// Begin sends a request without waiting for the answer, see [h1.Transport.Begin].
func (c *Connections) Begin(ctx context.Context, r *h1.Request) *h1.Call {
	return c.http1.Begin(ctx, r)
}

// Upgrade sends a request that asks for another protocol, see
// [h1.Transport.Upgrade].
func (c *Connections) Upgrade(ctx context.Context, r *h1.Request) (*http.Response, h1.Upgraded, error) {
	return c.http1.Upgrade(ctx, r)
}

func (c *Connections) closeIdle() {
	c.http1.CloseIdle()
	c.http2.CloseIdle()
}

func (c *Connections) closeConnections() {
	c.http1.CloseConnections()
	c.http2.CloseIdle()
}

func (c *Connections) close() {
	c.http1.Close()
	c.http2.Close()
}

// Connections of a certificate unused for this long are closed when another
// arrives: it was rotated, or its client left.
const certificateIdle = 10 * time.Minute

// certified are the connections to one API server by client certificate. Two
// certificates never share one: the API server takes a request for that of
// the certificate's user, whatever token it carries.
type certified struct {
	mu     sync.Mutex
	sets   map[auth.TLSIdentity]*Connections // guarded by mu
	closed bool                              // guarded by mu
}

// of returns the connections for the lease's certificate, and makes them with
// open if there are none yet.
func (c *certified) of(l *auth.Lease, open func(*tls.Certificate) *Connections) *Connections {
	now := time.Now().Unix()
	c.mu.Lock()
	defer c.mu.Unlock()
	id := l.TLSIdentity()
	set := c.sets[id]
	if set == nil {
		c.prune(now)
		set = open(l.Certificate())
		if c.closed {
			set.close()
		}
		if c.sets == nil {
			c.sets = make(map[auth.TLSIdentity]*Connections)
		}
		c.sets[id] = set
	}
	set.used.Store(now)
	return set
}

// prune retires the sets that were not used for long; what is in flight on them
// goes on to its end. mu is held.
func (c *certified) prune(now int64) {
	for id, set := range c.sets {
		if now-set.used.Load() > int64(certificateIdle/time.Second) {
			set.close()
			delete(c.sets, id)
		}
	}
}

// each calls do with every set. With closing, sets that are made later are
// closed from the start.
func (c *certified) each(closing bool, do func(*Connections)) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.closed = c.closed || closing
	for _, set := range c.sets {
		do(set)
	}
}
