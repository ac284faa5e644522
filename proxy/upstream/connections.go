package upstream

import (
	"context"
	"crypto/tls"
	"maps"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/h1"
)

// Connections are the connections to one API server that use the same client certificate, or none.
// Short requests and upgrades use HTTP/1.1. Watches and followed logs use HTTP/2, and share a few
// connections. docs/adr/0003 has the reasons, and the exceptions.
type Connections struct {
	http1 *h1.Transport
	http2 *multiplexed

	used atomic.Int64 // when the set was last looked up, in Unix seconds; only for sets with a certificate
}

// newConnections returns a set without connections. turnedAway is called when the server has not
// accepted one.
func newConnections(o *Options, tlsConfig *tls.Config, turnedAway func()) *Connections {
	c := new(Connections)
	c.http2 = newMultiplexed(o, tlsConfig, func() {
		c.http1.MakeRoom()
		turnedAway()
	})
	c.http1 = h1.New(h1.Options{
		Address: o.Address, TLS: tlsConfig, Dial: o.Dial, Vouch: o.Vouch, MaxDials: o.MaxDials, Evidence: o.Evidence, Spare: c.http2, TurnedAway: turnedAway,
	})
	return c
}

// Connect opens the connections that the first request needs, and returns when one of them is open.
func (c *Connections) Connect(ctx context.Context) error {
	c.http2.noteRequest()
	return c.http1.Connect(ctx)
}

// Keep opens an HTTP/2 connection in the background, or keeps the open one as if it had been used.
func (c *Connections) Keep() { c.http2.Keep() }

// Do sends a request over HTTP/1.1, see [h1.Transport.Do].
func (c *Connections) Do(ctx context.Context, r *h1.Request) (*http.Response, error) {
	return c.http1.Do(ctx, r)
}

// DoWithin sends a request, and returns early if the response is late, so that the caller can
// hedge. See [h1.Transport.DoWithin].
func (c *Connections) DoWithin(ctx context.Context, r *h1.Request, patience time.Duration) (*http.Response, *h1.Call, error) {
	return c.http1.DoWithin(ctx, r, patience)
}

// DoUnlessSilent sends a request, and returns early if a reused connection stays silent, so that
// the caller can try a new one. See [h1.Transport.DoUnlessSilent].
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
	c.http2.Drain()
}

func (c *Connections) close() {
	c.http1.Close()
	c.http2.Close()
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

// prune retires the sets that were not used for certificateIdle. Requests in flight on them may
// finish. The caller holds mu.
func (c *byCertificate) prune(now int64) {
	for id, set := range c.sets {
		if now-set.used.Load() > int64(certificateIdle/time.Second) {
			set.close()
			delete(c.sets, id)
		}
	}
}

// each calls do with every set. If closing is true, sets that are created later are closed
// immediately.
func (c *byCertificate) each(closing bool, do func(*Connections)) {
	c.mu.Lock()
	c.closed = c.closed || closing
	sets := slices.Collect(maps.Values(c.sets))
	c.mu.Unlock()
	for _, set := range sets {
		do(set)
	}
}
