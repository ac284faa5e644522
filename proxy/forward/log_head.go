package forward

import (
	"bufio"
	"context"
	"io"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

const (
	// headGrace is how much longer than the log's own request its heads may take. The client waits meanwhile.
	headGrace = time.Second
	// headDelay is the longest that a prefetched head waits for the log's own request to go out. If a rate limit
	// has room for only one of them, that has to be the log.
	headDelay = 20 * time.Millisecond
)

var headGuard = guard.At("first bytes of a log")

// logHeads are concurrent requests for the first bytes of a log: see [stream.Log.HeadQueries]. They go to the API
// server of one attempt, and end with that attempt at the latest.
type logHeads struct {
	queries []string
	cancel  context.CancelFunc // nil until the requests are started
	needed  chan struct{}      // closed once the client waits for them
	running sync.WaitGroup
	bodies  [][]byte // valid once running is done; nil for a request that has failed
}

// PrefetchHeads sends the requests of [Source.Heads] just after the next attempt, so that they take no extra
// round trip.
func (s *Source) PrefetchHeads(queries []string) { s.x.heads = &logHeads{queries: queries} }

// prefetchHeads is called as an attempt is sent.
func (x *exchange) prefetchHeads() {
	if h := x.heads; h.cancel == nil {
		x.sendHeads(h.start(x.attempt.ctx), h)
	} else {
		x.heads = nil // they have ended with the previous attempt
	}
}

// start returns the context of the requests.
func (h *logHeads) start(attempt context.Context) context.Context {
	ctx, cancel := context.WithCancel(attempt)
	h.cancel = cancel
	h.needed = make(chan struct{})
	return ctx
}

// Heads requests a log with each query from the current attempt's API server, with the log's identity. It returns
// the first line of each response, up to [stream.HeadBytes]. The result is nil if a request fails, or if the
// credential and the requests take much longer than the attempt did.
func (s *Source) Heads(queries []string) [][]byte {
	x := &s.x
	h := x.heads
	x.heads = nil
	var ctx context.Context
	prefetched := h != nil
	if !prefetched {
		h = &logHeads{queries: queries}
		ctx = h.start(x.attempt.ctx)
	}
	defer h.cancel()
	defer headGuard.After(headGrace+2*x.attempt.latency, h.cancel).Stop() // a new connection takes more round trips
	close(h.needed)
	if !prefetched {
		if !x.reauthorize(ctx) {
			return nil
		}
		x.sendHeads(ctx, h)
	}
	h.running.Wait()
	if slices.ContainsFunc(h.bodies, func(body []byte) bool { return body == nil }) {
		return nil
	}
	return h.bodies
}

// reauthorize reports whether the client may still send a request to the current attempt's API server, and gets
// the current credential for that. The attempt may be hours old.
func (x *exchange) reauthorize(ctx context.Context) bool {
	if x.Permit.Check() != nil {
		return false
	}
	old := x.Lease
	x.Lease = nil // a single listener would keep it
	lease, err := x.Sender.LeaseAt(ctx, x.attempt.Value())
	if err != nil {
		x.Lease = old
		return false
	}
	x.setLease(lease)
	return true
}

// sendHeads starts the requests. Their goroutines do not use the exchange.
func (x *exchange) sendHeads(ctx context.Context, h *logHeads) {
	h.bodies = make([][]byte, len(h.queries))
	u := x.attempt.Value()
	cluster := x.Cluster
	claim := x.Account.Claim
	conns := x.Sender.Connections(u)
	for i, query := range h.queries {
		request := x.newSideGet(x.EscapedPath + "?" + query)
		headGuard.GoIn(&h.running, func() {
			select {
			case <-ctx.Done():
				return
			case <-h.needed:
			case <-time.After(headDelay):
			}
			if resp, err := cluster.sendBesideLog(ctx, claim, u, conns, request); err == nil {
				h.bodies[i] = readHead(resp)
			}
		})
	}
}

// readHead returns the first line of a log, up to [stream.HeadBytes], or nil after an error. It closes the body
// without waiting for its end, because a virtual node may ignore limitBytes.
func readHead(resp *http.Response) []byte {
	defer resp.Body.Close()
	if resp.StatusCode != http.StatusOK {
		return nil
	}
	head, err := bufio.NewReaderSize(resp.Body, stream.HeadBytes).ReadSlice('\n')
	if err != nil && err != io.EOF && err != bufio.ErrBufferFull {
		return nil
	}
	return head
}
