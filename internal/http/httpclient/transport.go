package httpclient

import (
	"context"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Transport sends requests to one upstream. It is safe for concurrent use.
type Transport struct {
	o Options

	mu         sync.Mutex
	conns      map[*conn]struct{} // all that are open, also upgraded ones
	idle       []*conn            // a stack: the last used is used first
	reads      int                // see poolState.reads
	idleTimer  *time.Timer        // calls sweep
	sweeping   bool               // idleTimer is running
	retired    bool               // Close was called
	generation uint64             // how often CloseConnections ran

	queue queue // the requests that wait for a connection

	http2    *h2client.Transport
	declined atomic.Pointer[time.Time] // when the server last chose HTTP/1.1 over HTTP/2
	kept     atomic.Int64              // when noteRequest last kept the HTTP/2 connection open, in Unix seconds

	replacements h2client.ReplaceLimit // of pooled connections

	echoes atomic.Bool // the upstream has sent back the field Request.Echo

	dials, reuses atomic.Uint64 // show tests how requests were sent
}

var idleSweepGuard = guard.At("idle connections")

// New returns a Transport. It opens nothing yet, and has no goroutine.
func New(o Options) *Transport {
	t := &Transport{o: o.withDefaults(), conns: make(map[*conn]struct{})}
	t.idleTimer = idleSweepGuard.After(time.Hour, t.sweep)
	t.idleTimer.Stop()
	t.http2 = h2client.New(t.dialHTTP2, t.o.HealthData)
	t.http2.OnLost = t.o.OnLost
	return t
}

// Do sends r and returns as soon as the response headers have arrived. The response's Body is never nil; the
// connection is in use until the Body is read to its end or closed. Response.Request and Response.TLS are not
// set.
//
// When ctx ends, the HTTP/1.1 connection or HTTP/2 stream is closed at once, also while the Body is
// read. The error is always an *Error.
func (t *Transport) Do(ctx context.Context, r *Request) (*http.Response, error) {
	resp, _, err := t.do(ctx, r, false)
	if err != nil {
		return nil, err
	}
	return resp, nil
}

// Upgrade sends r, with its Connection and Upgrade fields, on a dedicated connection. After a 101 it returns
// that connection, positioned after the response headers. The caller must close it. CloseConnections also
// closes it, but cancelling ctx no longer does. Any other response is returned with a nil connection.
func (t *Transport) Upgrade(ctx context.Context, r *Request) (*http.Response, Upgraded, error) {
	resp, upgraded, err := t.do(ctx, r, true)
	if err != nil {
		return nil, nil, err
	}
	if upgraded == nil {
		return resp, nil, nil
	}
	return resp, upgraded, nil
}

// do runs one exchange.
func (t *Transport) do(ctx context.Context, r *Request, upgrade bool) (*http.Response, *upgradedConn, *Error) {
	x := &exchange{t: t, upgrade: upgrade, single: upgrade || r.Close}
	return x.run(ctx, r)
}

// Connect opens the connections that the first requests need, and returns when the pool has one.
func (t *Transport) Connect(ctx context.Context) error {
	t.noteRequest(time.Now())
	c, _, err := (&exchange{t: t}).checkout(ctx, new(Request))
	if err != nil {
		return err
	}
	t.put(c, false)
	return nil
}
